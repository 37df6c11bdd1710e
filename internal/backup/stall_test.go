package backup

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/internal/backup/archive"
	"github.com/quorumkv/quorumkv/internal/backup/snapfile"
	"github.com/quorumkv/quorumkv/internal/backup/source"
)

// delays are the durations that a member adds to the steps of its streams.
type delays struct{ watchStart, revision, snapshot atomic.Int64 }

const never = int64(1000 * time.Hour)

type slowSource struct {
	Source
	*delays
}

func (s slowSource) Follow(ctx context.Context, from int64, previous bool) (source.Next, error) {
	if err := sleep(ctx, time.Duration(s.watchStart.Load())); err != nil {
		return nil, err
	}
	next, err := s.Source.Follow(ctx, from, previous)
	return func() (source.Revision, error) {
		r, err := next()
		if err == nil {
			err = sleep(ctx, time.Duration(s.revision.Load()))
		}
		return r, err
	}, err
}

type streamFunc func() (*pb.SnapshotResponse, error)

func (f streamFunc) Recv() (*pb.SnapshotResponse, error) { return f() }

func (s slowSource) Snapshot(ctx context.Context) (snapfile.Stream, error) {
	stream, err := s.Source.Snapshot(ctx)
	ready := time.Now().Add(time.Duration(s.snapshot.Load()))
	return streamFunc(func() (*pb.SnapshotResponse, error) {
		if err := sleep(ctx, time.Until(ready)); err != nil {
			return nil, err
		}
		return stream.Recv()
	}), err
}

// startSlow starts a run that prefers a member with delays.
func (a *backupTest) startSlow(d *delays, hasOtherMember bool) process {
	return a.start(Config{Connect: func(_ context.Context, avoid func(string) bool) (Member, error) {
		conn, err := a.cluster.Connect()
		if hasOtherMember && avoid("slow") {
			return Member{conn, "healthy", func() {}}, err
		}
		return Member{slowSource{conn, d}, "slow", func() {}}, err
	}})
}

func TestStalledMemberIsReplaced(t *testing.T) {
	for awaited, stall := range map[string]func(*delays){
		"the start of the watch": func(d *delays) { d.watchStart.Store(never) },
		"the snapshot":           func(d *delays) { d.snapshot.Store(never) },
		"revision 3":             func(d *delays) { d.revision.Store(never) },
	} {
		t.Run(awaited, func(t *testing.T) {
			everywhere(t, func(a *backupTest) {
				var d delays
				stall(&d)
				p := a.startSlow(&d, true)
				time.Sleep(settled)
				a.write(3)
				time.Sleep(snapfile.Patience)
				a.expectAll()
				a.expectLog(p, "waited for "+awaited, 1)
				a.expectLog(p, "begins ", 1)
			})
		})
	}
}

func TestSlowMemberSucceeds(t *testing.T) {
	everywhere(t, func(a *backupTest) {
		var d delays
		d.snapshot.Store(int64(snapfile.Patience * 3 / 2))
		d.revision.Store(int64(stallLimit * 3 / 2))
		p := a.startSlow(&d, false)
		time.Sleep(3 * snapfile.Patience)
		first := a.expectAll()
		a.write(1)
		time.Sleep(5 * stallLimit)
		a.expectSame(first, p)
	})
}

func TestSpareReplacesAStalledRun(t *testing.T) {
	inBucket(t, func(a *backupTest) {
		var d delays
		stuck := a.startSlow(&d, false)
		first := a.expectAll()
		a.start(Config{})
		d.revision.Store(never)
		a.write(3)
		time.Sleep(stallLimit + spareWait)
		a.expectSame(first, stuck)
		time.Sleep(5 * stallLimit)
		a.expectSame(first, stuck)
	})
}

func TestBackpressureIsNoStall(t *testing.T) {
	in(t, destinations[:1], func(a *backupTest) {
		p := a.start(Config{})
		first := a.expectAll()
		p.down.Store(true)
		a.write(5)
		a.cluster.Put("large", strings.Repeat("x", archive.SegmentBytes), 0)
		for _, writes := range []int{1, 2 * readAhead} {
			a.write(writes)
			time.Sleep(2 * stallLimit)
		}
		p.down.Store(false)
		a.expectSame(first, p)
		a.expectLog(p, ErrStalled.Error(), 0)
	})
}
