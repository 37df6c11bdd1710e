// Package states tests what clients see while members start, catch up and stop.
//
// TestStatesAgainstEtcd holds a member of QuorumKV and of etcd in each state that both have, and tries each kind of call and probe on it,
// with and without passwords. TestLongCatchUpFailsNoClient runs plain gRPC, Go and Python clients beside a member that catches up for
// 25 s. The other tests start and restart members under load.
//
//	make suite NAME=states                  # needs haproxy and python3-etcd3
//	make suite NAME=states COMMIT=7115c3f4  # fails: 0.4.0 takes clients while it catches up
//	make suite NAME=states COMMIT=f55bf04e  # fails: 0.3.0 serves old data after a restart, and cuts off a snapshot when it stops
//
// The tests do not cover error texts, or a snapshot for a member that has served.
package states
