package clusterstatus

import (
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/version"

	"github.com/quorumkv/quorumkv/internal/cli/buildinfo"
	"github.com/quorumkv/quorumkv/server/internal/diagnosis"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

func TestFailureRate(t *testing.T) {
	now := time.Now()
	failed := func(before, after uint64) *record {
		return &record{loads: []reading{{now, &peerpb.Load{Failed: before}}, {now.Add(2 * time.Second), &peerpb.Load{Failed: after}}}}
	}
	// Member 2 was restarted between the readings.
	s := &Poller{members: map[uint64]*record{1: failed(100, 110), 2: failed(50, 4)}}
	if _, writes, got := s.rates(); got != 7 || writes.PerSecond != 0 {
		t.Errorf("%v failures and %v writes a second, want 7 and 0", got, writes.PerSecond)
	}
}

func TestCertificateWarning(t *testing.T) {
	now := time.Now()
	in := func(days int) int64 { return now.AddDate(0, 0, days).UnixMilli() }
	for name, c := range map[string]struct {
		end, warnFrom int64
		want          bool
	}{
		"short-lived":  {in(3), in(2), false},
		"expires soon": {in(3), in(-1), true},
	} {
		account := &peerpb.Account{Certificates: []*peerpb.CertificateEnd{{End: c.end, WarnFrom: c.warnFrom}}}
		s := &Poller{members: map[uint64]*record{1: {account: account}}}
		if got := s.row(s.members[1], now).Ends[0].Warn; got != c.want {
			t.Errorf("%s: warning %t, want %t", name, got, c.want)
		}
	}
}

// The status has the versions of the reporting member, not those of a peer.
func TestVersions(t *testing.T) {
	for build, want := range map[string]string{"1.2.3": "1.2.3", "": buildinfo.Release} {
		s := New(Config{}).NewPoller()
		s.local.MemberID = 1
		s.members = map[uint64]*record{1: {account: &peerpb.Account{Version: build}}, 2: {account: &peerpb.Account{Version: "4.5.6"}}}
		p := s.status(&diagnosis.Cluster{})
		if p.Version != want || p.EtcdVersion != version.Version {
			t.Errorf("build %q reports QuorumKV %q and etcd %q, want %q and %q", build, p.Version, p.EtcdVersion, want, version.Version)
		}
	}
}

func TestHourBeginsWithOldestMember(t *testing.T) {
	now := time.Unix(1_000_000, 0).Truncate(slotLength)
	for age, want := range map[time.Duration]int{0: 0, 5 * time.Minute: 15, 48 * time.Hour: int(hourSlots)} {
		s := &Poller{members: map[uint64]*record{
			1: {account: &peerpb.Account{Started: now.UnixMilli()}}, 2: {account: &peerpb.Account{Started: now.Add(-age).UnixMilli()}}, 3: {unreachable: true},
		}}
		h := s.LastHour(now)
		if len(h.Writes) != want || h.Writes == nil || h.Start+int64(want)*h.Step != now.UnixMilli() {
			t.Errorf("after %s: %d values from %d, want %d that end at %d", age, len(h.Writes), h.Start, want, now.UnixMilli())
		}
	}
}

// The fsync latency covers the last seconds, not the time since the start.
func TestRecentFsync(t *testing.T) {
	a := &record{loads: []reading{{load: &peerpb.Load{WalSyncs: Counts{0, 0, 500}}}, {load: &peerpb.Load{WalSyncs: Counts{100, 0, 500}}}}}
	s := &Poller{members: map[uint64]*record{1: a}}
	if got := s.row(s.members[1], time.Now()).Fsync; got != 0.99 {
		t.Errorf("p99 is %v ms, want 0.99", got)
	}
}
