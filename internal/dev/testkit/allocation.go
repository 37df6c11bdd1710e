//go:build !race

package testkit

// AllocationFactor scales a limit on the bytes that a test allocates. It is 1 except under the race detector.
const AllocationFactor = 1
