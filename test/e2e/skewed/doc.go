// Package skewed draws histories of legal requests whose data is far from uniform, and tests that a cluster can do everything with the
// result that an operator may ask of it.
//
// A history is a few bursts, each of which repeats one shape of request, as a real client does. Values from empty to the largest lie side by
// side. A seed switches each feature on or off for the whole history (swarm testing), because some features hide the faults of others: a
// history with range deletes never has much data.
//
// TestRoundTrip ends each history in the same way: replay, compact, kill, check the files, restart, defragment, add a member, and restore a
// snapshot and a continuous backup. After each step, the member must have the keys, leases, users and roles that the cluster had before.
// Package memorylimit runs larger histories under a memory limit.
//
//	go test -count=1 ./e2e/skewed                                                      # the seeds of CI
//	go test -count=1 -timeout 0 -parallel 4 ./e2e/skewed -seeds=1000..1499
//
// A seed determines the requests, but not the order of those from concurrent clients. Package differential checks the responses.
// The tests do not cover enabled authentication.
package skewed
