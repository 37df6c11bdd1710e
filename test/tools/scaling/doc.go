// Package scaling tests that the cost of a request grows no faster than the request needs.
//
// Each request is sent to two members, one with N and one with 10 N of something: keys, watchers, leases and so on. The members are
// processes of the program in the directory member, built with coverage counters. The cost of a request is the number of basic blocks
// that each function executed, and the number of bytes that the process allocated. Time is never measured.
//
// The test does not cover followers or the HTTP endpoints. It does not count work inside bbolt, gRPC or the Go runtime, such as copying
// memory, and it does not know which goroutine did the work. A bound on growth says nothing about constant factors.
//
// # Bounds
//
//	growth                      blocks of each function at 10 N             allocated bytes at 10 N
//	constant (or logarithmic)   2 times those at N, plus 600                1.5 times those at N, plus 64 KiB
//	scan                        20 times, plus 600, plus 20 for each item   as for constant
//	linear (or N log N)         as for scan                                 20 times, plus 64 KiB
//
// A measurement includes the flush that follows a write. A case fails if it exceeds a bound in three attempts out of three.
//
// # Adding a case
//
//  1. In cases_test.go, pick the dimension that the request should be measured against, or add one.
//  2. Add a row with a name, the growth that the request needs, and the request. The cases of a dimension share their members, so the
//     request must be repeatable.
//  3. Run "go test -C test/tools -v ./scaling -run TestScaling/DIMENSION/CASE", which prints the counts.
//
// A gRPC method that needs no case must have a reason in exempt.
package scaling
