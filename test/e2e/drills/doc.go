// Package drills tries drills with the real quorumctl on clusters of real processes.
//
//   - Every scenario passes: scenarios_test.go.
//   - Drills can fail: on servers with planted bugs, and on histories that were tampered with: planted_test.go,
//     tamper_test.go.
//   - The commands and hints of the local cluster and of the tutorial work as printed: playground_test.go, tutorial_test.go.
//   - What cannot be drilled is refused, and whatever ends a drill, its faults end as well: refuse_test.go, end_test.go.
//
// Package containers repeats a drill on members in containers, and package external tests drills with real faults.
//
// The tests do not cover multiple machines, or one-way partitions in Docker.
package drills
