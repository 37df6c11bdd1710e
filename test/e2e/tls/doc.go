// Package tls runs members, clients and other programs with certificates that `quorumctl cert` made, and exchanges, revokes and
// introduces these while the cluster serves.
package tls
