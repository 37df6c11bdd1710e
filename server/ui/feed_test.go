package ui

import (
	"context"
	"encoding/json"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/internal/wire/uiapi"
	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// fakeMember is n1 of three. n2 responds, and n3 is not there.
type fakeMember struct{ Member }

func (fakeMember) Status() raftnode.Status { return raftnode.Status{MemberID: 1, Leader: 1, Term: 2} }
func (fakeMember) View() *apply.View       { return nil }
func (fakeMember) Load() *peerpb.Load      { return &peerpb.Load{} }

func (fakeMember) Members() []apply.Member {
	return []apply.Member{
		{ID: 1, Name: "n1", ClientURLs: []string{"unix://s", "http://n1:2379"}}, {ID: 2, Name: "n2", ClientURLs: []string{"javascript://x/%0aalert(1)"}},
		{ID: 3, Name: "n3"},
	}
}

func (fakeMember) Account() *peerpb.Account {
	return &peerpb.Account{Member: 1, Leader: 1, Term: 2, Ready: true, Load: &peerpb.Load{}, Time: time.Now().UnixMilli()}
}

func (fakeMember) Ask(_ context.Context, member uint64, _ *peerpb.TellRequest) (*peerpb.Account, error) {
	if member == 2 {
		return &peerpb.Account{Member: 2, Leader: 1, Term: 2, Ready: true, Time: time.Now().UnixMilli()}, nil
	}
	return nil, status.Error(codes.Unavailable, "there is no connection to it")
}

// Each page gets everything at once, also one that is loaded again.
func TestFeed(t *testing.T) {
	u := New(Config{Member: fakeMember{}})
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { u.Run(ctx) })
	defer running.Wait()
	defer cancel()
	for range 2 {
		closePage := u.feed.open()
		now := u.feed.latest()
		for now.picture == nil {
			select {
			case <-now.changed:
			case <-time.After(10 * time.Second):
				t.Fatal("there is nothing to show")
			}
			now = u.feed.latest()
		}
		closePage()
		if now.hour == nil {
			t.Error("the last hour is missing")
		}
		var p uiapi.ClusterStatus
		if err := json.Unmarshal(now.picture, &p); err != nil {
			t.Fatal(err)
		}
		if p.Headline != "n3 is unreachable" || len(p.Members) != 3 {
			t.Fatalf("%+v", p)
		}
		if n1, n2, n3 := p.Members[0], p.Members[1], p.Members[2]; n1.URL != "http://n1:2379/ui/" || !n1.Leads || !n1.Ready ||
			!n2.Answers || !n2.Ready || n2.URL != "" || n3.Answers || n3.Silent == 0 {
			t.Errorf("%+v", p.Members)
		}
	}
}
