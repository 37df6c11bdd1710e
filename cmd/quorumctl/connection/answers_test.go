package connection

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/fakeserver"
	"github.com/quorumkv/quorumkv/internal/judge"
)

// When a request to several endpoints gets no answer, those that answer one of their own are not blamed.
func TestOnlyTheSilentAreBlamed(t *testing.T) {
	well, stalled, denies := fakeserver.Start(t), fakeserver.Start(t), fakeserver.Start(t)
	stalled.Fail("Range", codes.Unavailable, "etcdserver: request timed out")
	denies.Fail("Range", codes.PermissionDenied, "etcdserver: permission denied")
	waits := fakeserver.Start(t)
	waits.Fail("Status", codes.Unavailable, "n3 still runs etcd")
	silent := fakeserver.MuteAddress(t)
	s := Settings{
		Spec:           clientv3.ConfigSpec{Secure: &clientv3.SecureConfig{InsecureTransport: true}},
		CommandTimeout: 5 * time.Second,
	}
	hangs := func(endpoint string) string {
		return endpoint + " accepts connections but timed out: no response within 5s (--command-timeout). The member is hung, " +
			"or the cluster has no leader. See `quorumctl endpoint status --cluster -w table`"
	}
	for _, tc := range []struct {
		name      string
		endpoints []string
		err       error
		want      []string
	}{
		{"one is silent, one cannot read", []string{silent, well.Address, stalled.Address, denies.Address}, context.DeadlineExceeded,
			[]string{hangs(silent), hangs(stalled.Address), well.Address + " and " + denies.Address + " respond; to skip the other " +
				"endpoints, try again with --endpoints " + well.Address + "," + denies.Address}},
		{"one waits for a takeover", []string{waits.Address}, context.DeadlineExceeded,
			[]string{waits.Address + ` does not serve requests, and says: "n3 still runs etcd"`}},
		{"all answer now", []string{well.Address}, context.DeadlineExceeded,
			[]string{well.Address + " responds now; try again, and raise --command-timeout if the error persists"}},
		{"one of them has no leader", []string{stalled.Address, well.Address}, rpctypes.ErrNoLeader,
			[]string{hangs(stalled.Address), well.Address + " responds; to skip the other endpoints, try again with " +
				"--endpoints " + well.Address}},
		{"the only one has no leader", []string{stalled.Address}, rpctypes.ErrNoLeader, []string{leaderHint}},
	} {
		c, failed := s.Open(tc.endpoints)
		if failed != nil {
			t.Fatal(failed)
		}
		f := c.Explain(tc.err)
		if !slices.Equal(f.Hints, tc.want) || !errors.Is(f, tc.err) {
			t.Errorf("%s: %v\n%q, want\n%q", tc.name, f, f.Hints, tc.want)
		}
		c.Close()
	}
}

func TestHeadlessIsCutOff(t *testing.T) {
	f := fakeserver.Start(t)
	r := reach{endpoints: []string{f.Address}, condition: func(context.Context, string) (judge.Condition, string) { return judge.Leaderless, "" }}
	want := []string{f.Address + " responds, but has no leader: it is partitioned from the other members, or quorum is lost. " +
		"See `quorumctl endpoint status --cluster -w table`"}
	if got := r.explain(); !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}
