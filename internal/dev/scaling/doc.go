// Package scaling tests that the cost of a request grows no faster than the request needs.
//
// Each request is sent to two members, one with N and one with 10 N of something: keys, watchers, leases and so on. The members are
// processes of the program in the directory member, built with coverage counters. The cost of a request is the number of basic blocks
// that each function executed, and the number of bytes that the process allocated. Time is never measured.
//
// The cases are in cases_test.go, and the bounds in growth_test.go.
package scaling
