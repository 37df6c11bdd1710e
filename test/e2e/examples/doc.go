// Package examples runs the programs of examples/ as somebody would who tries them out: against three members of which one is down for a
// while, and against each other. A language that is not installed is skipped.
//
// The tests do not cover gRPC in languages other than Go.
package examples
