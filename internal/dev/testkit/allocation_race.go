//go:build race

package testkit

// AllocationFactor scales a limit on the bytes that a test allocates. With the race detector, the compiler does not combine the make and
// the append in slices.Grow, which therefore allocates twice.
const AllocationFactor = 2
