package consensus

import (
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

func TestDroppedProposalsDoNotFloodTheServerLog(t *testing.T) {
	for level, want := range map[hclog.Level]bool{hclog.Info: false, hclog.Debug: true} {
		var out strings.Builder
		raw, err := raft.NewRawNode(&raft.Config{
			ID: 1, ElectionTick: 10, HeartbeatTick: 1, MaxInflightMsgs: 1, MaxSizePerMsg: 1, MaxUncommittedEntriesSize: 1,
			Storage: &durableLog{conf: &raftpb.ConfState{Voters: []uint64{1}}},
			Logger:  raftLogger{hclog.New(&hclog.LoggerOptions{Output: &out, Level: level})},
		})
		if err == nil {
			err = raw.Campaign()
		}
		if err != nil {
			t.Fatal(err)
		}
		raw.Advance(raw.Ready()) // its own vote
		if first, second := raw.Propose([]byte("ab")), raw.Propose([]byte("cd")); first != nil || second == nil {
			t.Fatalf("the proposals returned %v and %v", first, second)
		}
		if strings.Contains(out.String(), "dropping proposal") != want {
			t.Errorf("at level %s, the server log is:\n%s", level, &out)
		}
	}
}
