// Package volume lets the server of the container image write to a volume that the engine made for root.
//
// The server runs as an ordinary user without capabilities. The file of quorumctl, beside it in the image, has one (Permit).
// quorumctl uses it in one hidden command only, which gives an empty volume to its user (Volume). The server runs that command
// when it cannot write to its volume (Ask). The server's own file has no capability: Go prints no stack traces in a process
// that gained one.
//
// A container may be started without this capability, or with no-new-privileges. Then the command fails, and the server says
// what is wrong with its directory.
package volume

// Command is the command of quorumctl that claims a volume.
const Command = "claim-volume"
