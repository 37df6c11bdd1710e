package takeover

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/internal/sim/memfs"
	"github.com/quorumkv/quorumkv/internal/wire/fencefile"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/datadir"
	"github.com/quorumkv/quorumkv/storage/wal"
	"github.com/quorumkv/quorumkv/transport"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

func TestCheckForce(t *testing.T) {
	down, etcd, running := reply{err: errors.New("refused")}, reply{etcd: true}, reply{member: 2}
	offering, learner := reply{Status: Status{Offer: &Offer{}}}, reply{peer: apply.Member{Learner: true}, member: 9}
	forcedFrom := func(cluster uint64) reply {
		return reply{Status: Status{Decision: &Decision{Forced: true, FormerClusterID: cluster}}}
	}
	for i, tc := range []struct {
		peers   []reply
		refused bool
	}{
		{nil, false},
		{[]reply{down, down}, false},
		{[]reply{down, down, learner}, false},
		{[]reply{running, down, down, down}, false},
		{[]reply{forcedFrom(1), down, down, down}, false}, // that member created the cluster that is forced now
		{[]reply{forcedFrom(etcdClusterID), down, down, down}, true},
		{[]reply{etcd, down}, true},
		{[]reply{offering, down}, true},
		{[]reply{running, etcd, down, down}, true},
	} {
		former := fencefile.Former{ClusterID: etcdClusterID, Self: apply.Member{ID: 1}}
		if err := checkForce(forcing, former, tc.peers, nil); errors.Is(err, ErrRefused) != tc.refused {
			t.Errorf("case %d: got %v, want a refusal: %t", i, err, tc.refused)
		}
	}
}

const (
	oldCluster, newCluster = 0xc1, 0xc2
	lastIndex              = 50
)

// twoSites returns a cluster of the voters m1 to m3 and the observers m4 to m6, as one of them knows it.
func twoSites(self uint64) fencefile.Former {
	f := fencefile.Former{ClusterID: oldCluster, LastIndex: lastIndex}
	for id := uint64(1); id <= 6; id++ {
		m := apply.Member{ID: id, Name: fmt.Sprint("m", id), PeerURLs: []string{fmt.Sprintf("http://10.0.0.%d:2380", id)}, Learner: id > 3}
		if id == self {
			f.Self = m
		} else {
			f.Peers = append(f.Peers, m)
		}
	}
	return f
}

// survivors is a Prober for twoSites. Each member responds from its start time on, in milliseconds since 1970.
type survivors []*peerpb.Account

func (s survivors) Probe(_ context.Context, url string) (transport.Occupant, error) {
	for _, a := range s {
		if url == twoSites(a.Member).Self.PeerURLs[0] && time.Now().UnixMilli() >= a.Started {
			return transport.Occupant{Member: a.Member, Account: a}, nil
		}
	}
	return transport.Occupant{}, errors.New("connection refused")
}

func survivor(id, commit uint64) *peerpb.Account {
	return &peerpb.Account{Member: id, Cluster: oldCluster, Commit: commit}
}

// late returns a survivor that responds four seconds after the start of a synctest bubble.
func late(id uint64) *peerpb.Account {
	return &peerpb.Account{Member: id, Cluster: oldCluster, Started: time.Date(2000, 1, 1, 0, 0, 4, 0, time.UTC).UnixMilli()}
}

func TestComparisonWithSurvivors(t *testing.T) {
	for name, tc := range map[string]struct {
		self             uint64
		running          survivors
		refusal, warning string
	}{
		"equal data":        {self: 4, running: survivors{survivor(1, lastIndex), survivor(5, lastIndex-1)}},
		"newer voter":       {self: 4, running: survivors{survivor(1, lastIndex+1)}, refusal: "m1 (1) has newer data"},
		"newest observer":   {self: 4, running: survivors{survivor(1, 51), survivor(5, 53), survivor(6, 52)}, refusal: "m5 (5) has newer data"},
		"a slow quorum":     {self: 4, running: survivors{survivor(1, 51), late(2)}, refusal: "2 of its 3 voters are running"},
		"quorum, newer":     {self: 1, running: survivors{survivor(2, lastIndex+1)}, refusal: "m2 (2) has newer data than this member"},
		"a voter":           {self: 1, running: survivors{survivor(5, lastIndex+1)}, refusal: "m5 (5) has newer data"},
		"earlier release":   {self: 4, running: survivors{{Member: 5, Commit: 99}}},
		"another cluster":   {self: 4, running: survivors{{Member: 5, Cluster: newCluster, Commit: 99}}},
		"already recovered": {self: 1, running: survivors{{Member: 5, Cluster: newCluster, Supersedes: []uint64{oldCluster}}}, refusal: "c2 has already replaced"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var log strings.Builder
				c := Config{Prober: tc.running, Logger: hclog.New(&hclog.LoggerOptions{Output: &log, Level: hclog.Warn})}
				err := c.survey(t.Context(), forcing, twoSites(tc.self))
				if errors.Is(err, ErrRefused) != (tc.refusal != "") || !strings.Contains(fmt.Sprint(err), tc.refusal) {
					t.Errorf("got %v, want the refusal %q", err, tc.refusal)
				}
				if got := log.String(); strings.Count(got, "\n") != min(1, len(tc.warning)) || !strings.Contains(got, tc.warning) {
					t.Errorf("got the log %q, want the warning %q", got, tc.warning)
				}
			})
		})
	}
}

// secured is a Prober for members that have changed to TLS. Their cluster still lists the URLs without it.
type secured struct{ survivors }

func (s secured) Probe(ctx context.Context, url string) (transport.Occupant, error) {
	if address, ok := strings.CutPrefix(url, "https://"); ok {
		return s.survivors.Probe(ctx, "http://"+address)
	}
	return transport.Occupant{}, errors.New("connection reset")
}

func TestSurveyAfterAChangeToTLS(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := Config{Prober: secured{survivors{survivor(1, lastIndex), survivor(2, lastIndex)}}, Logger: hclog.NewNullLogger()}
		if err := c.survey(t.Context(), forcing, twoSites(4)); !errors.Is(err, ErrRefused) {
			t.Errorf("an observer may replace a working cluster: %v", err)
		}
	})
}

// starved is a Prober for members that take this long for each response.
type starved struct {
	survivors
	delay time.Duration
}

func (s starved) Probe(ctx context.Context, url string) (transport.Occupant, error) {
	found, err := s.survivors.Probe(ctx, url)
	if err == nil && sleep(ctx, s.delay) != nil {
		return transport.Occupant{}, transport.ErrSilent
	}
	return found, err
}

func TestSurveyOfSlowPeers(t *testing.T) {
	quorum := survivors{survivor(1, lastIndex), survivor(2, lastIndex)}
	for name, tc := range map[string]struct {
		prober  starved
		refused bool
		within  time.Duration
	}{
		"a slow quorum":   {starved{quorum, 15 * time.Second}, true, time.Minute},
		"slow newer data": {starved{survivors{survivor(5, lastIndex+1)}, 15 * time.Second}, true, time.Minute},
		"a frozen quorum": {starved{quorum, time.Hour}, false, time.Minute},
		"dead peers":      {starved{}, false, surveyTime + pollInterval},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				start := time.Now()
				err := Config{Prober: tc.prober, Logger: hclog.NewNullLogger()}.survey(t.Context(), forcing, twoSites(4))
				if errors.Is(err, ErrRefused) != tc.refused || time.Since(start) > tc.within {
					t.Errorf("got %v after %v, want a refusal: %t, within %v", err, time.Since(start), tc.refused, tc.within)
				}
			})
		})
	}
}

func TestCheckCallers(t *testing.T) {
	for _, tc := range []struct {
		caller  transport.Caller
		refused bool
	}{
		{transport.Caller{Cluster: oldCluster, Member: 7, HasLeader: true}, true},
		{transport.Caller{Cluster: oldCluster, Member: 7}, false},
		{transport.Caller{Cluster: newCluster, Member: 7, HasLeader: true}, false},
		{transport.Caller{Cluster: oldCluster, Member: 5, HasLeader: true}, false}, // an observer may remember a leader that is gone
	} {
		if err := checkCallers(forcing, twoSites(4), []transport.Caller{tc.caller}); errors.Is(err, ErrRefused) != tc.refused {
			t.Errorf("%+v: got %v, want a refusal: %t", tc.caller, err, tc.refused)
		}
	}
}

// recovered returns the files of m4 as `quorumctl recover` leaves them, as far as the fence needs them.
func recovered(t *testing.T) *memfs.FS {
	files := memfs.New(1, t.TempDir())
	err := errors.Join(
		fencefile.Write(files, newCluster, fencefile.Fence{Clusters: []uint64{oldCluster}, Pending: new(twoSites(4))}),
		wal.CreateIdentity(files, wal.Identity{ClusterID: newCluster, MemberID: 9, Incarnation: [16]byte{1}}))
	if err != nil {
		t.Fatal(err)
	}
	return files
}

func TestPendingFence(t *testing.T) {
	const own = "http://10.0.0.4:2380"
	for name, tc := range map[string]struct {
		url     string
		running survivors
		want    []uint64
		refused bool
	}{
		"the old cluster is down": {url: own, running: survivors{survivor(1, 1)}, want: []uint64{oldCluster}},
		"TLS was added":           {url: "https://10.0.0.4:2380", want: []uint64{oldCluster}},
		"a quorum returns":        {url: own, running: survivors{survivor(1, 1), late(2)}, refused: true},
		"a copy":                  {url: "http://10.0.0.9:2380", running: survivors{survivor(1, 1), survivor(2, 1)}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				files := recovered(t)
				c := Config{PeerURLs: []string{tc.url}, Prober: tc.running, Publish: func(Status) {}, Logger: hclog.NewNullLogger()}
				fence, err := c.CheckFence(t.Context(), files, nil)
				if errors.Is(err, ErrRefused) != tc.refused || !slices.Equal(fence.Clusters, tc.want) {
					t.Fatalf("got %+v, error %v", fence, err)
				}
				if stored, err := fencefile.Load(files, newCluster); err != nil || stored.Pending == nil {
					t.Fatalf("the check has changed the file to %+v, error %v", stored, err)
				}
				if tc.refused {
					return
				}
				if err := fence.Store(files, newCluster); err != nil {
					t.Fatal(err)
				}
				// Later starts do not look for the old cluster.
				c.PeerURLs, c.Prober = []string{own}, nil
				if fence, err = c.CheckFence(t.Context(), files, nil); err != nil || !slices.Equal(fence.Clusters, tc.want) {
					t.Errorf("at the next start: %+v, error %v", fence, err)
				}
			})
		})
	}
}

func TestCorruptFenceKeepsTheForcedDecision(t *testing.T) {
	files := recovered(t)
	if err := env.WriteFile(files, datadir.Supersedes, []byte("corrupt")); err != nil {
		t.Fatal(err)
	}
	fence, err := Config{Logger: hclog.NewNullLogger()}.CheckFence(t.Context(), files, &Decision{Forced: true, FormerClusterID: 3})
	if err != nil || !slices.Equal(fence.Clusters, []uint64{3}) || !strings.Contains(fence.Problem, "supersedes") {
		t.Errorf("got %+v, error %v", fence, err)
	}
}

// failsTLS is a Prober for which TLS fails at these URLs. Nothing listens at any other.
type failsTLS []string

func (f failsTLS) Probe(_ context.Context, url string) (transport.Occupant, error) {
	if slices.Contains(f, url) {
		return transport.Occupant{}, fmt.Errorf("%w: bad certificate", transport.ErrUnidentified)
	}
	return transport.Occupant{}, errors.New("connection refused")
}

// unreadable is a Prober for peers whose takeover document cannot be decoded.
type unreadable struct{}

func (unreadable) Probe(context.Context, string) (transport.Occupant, error) {
	return transport.Occupant{Takeover: []byte("?")}, nil
}

func TestUnidentifiedPeers(t *testing.T) {
	const m1, m2, m5 = "http://10.0.0.1:2380", "http://10.0.0.2:2380", "http://10.0.0.5:2380"
	survey := func(ctx context.Context, c Config) error { return c.survey(ctx, recovering, twoSites(4)) }
	alone := func(ctx context.Context, c Config) error { return (&preparation{Config: c}).checkAlone(ctx) }
	bootstrap := func(ctx context.Context, c Config) error {
		if found := c.OthersWithEtcdData(ctx); len(found) > 0 {
			return fmt.Errorf("%w: %v", ErrRefused, found)
		}
		return nil
	}
	for name, tc := range map[string]struct {
		check            func(context.Context, Config) error
		prober           Prober
		refusal, warning string
	}{
		"a quorum":                   {survey, failsTLS{m1, m2}, "bad certificate", ""},
		"unreadable documents":       {survey, unreadable{}, "3 of its 3 voters are running", ""},
		"a minority and an observer": {survey, failsTLS{m1, m5}, "", "bad certificate"},
		"takeover of a single voter": {alone, failsTLS{m1}, UnidentifiedAdvice, ""},
		"bootstrap":                  {bootstrap, failsTLS{m1}, "", "bad certificate"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var log strings.Builder
				logger := hclog.New(&hclog.LoggerOptions{Output: &log, Level: hclog.Warn})
				err := tc.check(t.Context(), Config{Prober: tc.prober, Others: twoSites(4).Peers, Logger: logger})
				if errors.Is(err, ErrRefused) != (tc.refusal != "") || !strings.Contains(fmt.Sprint(err), tc.refusal) {
					t.Errorf("got %v, want the refusal %q", err, tc.refusal)
				}
				if !strings.Contains(log.String(), tc.warning) {
					t.Errorf("got the log %q, want the warning %q", log.String(), tc.warning)
				}
			})
		})
	}
}

// A recovery inherits only what the file has.
func TestFenceOfAForcedDecisionIsStored(t *testing.T) {
	files := recovered(t)
	if err := remove(files, "supersedes"); err != nil {
		t.Fatal(err)
	}
	fence, err := Config{Logger: hclog.NewNullLogger()}.CheckFence(t.Context(), files, &Decision{Forced: true, FormerClusterID: 3})
	if err := errors.Join(err, fence.Store(files, newCluster)); err != nil {
		t.Fatal(err)
	}
	if stored, err := fencefile.Load(files, newCluster); !slices.Equal(stored.Clusters, []uint64{3}) {
		t.Errorf("stored %v (%v)", stored.Clusters, err)
	}
}
