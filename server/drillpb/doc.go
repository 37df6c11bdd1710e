// Package drillpb holds the messages and the service with which drills set faults in a running member, generated from
// drill.proto, and what turns them into rules and back. They are plain data: any package may use them.
//
// This package is meant for users, and later releases keep it compatible.
package drillpb
