package mvcc

import (
	"fmt"
	"io"
	"math/rand/v2"
	"syscall"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/storage/backend"
)

// largeKeys is how many keys a state has that a member gets from another one, or starts with.
const largeKeys = 1_000_000

// BenchmarkLarge loads a state of a million keys: one that comes from another member, and one that was there. What counts beside the
// time is the processor time, which clients would have had.
func BenchmarkLarge(b *testing.B) {
	for _, kind := range []struct {
		name   string
		key    string
		value  int
		atOnce int
	}{
		{"keys-of-8", "%08d", 256, 50},
		{"keys-of-39", "/registry/pods/ns-001/pod-%09d-000", 100, 100},
	} {
		r := newRig(b)
		system, err := env.NewOS(b.TempDir())
		if err != nil {
			b.Fatal(err)
		}
		together := system.Env().Together
		r.fillLarge(kind.key, kind.value, kind.atOnce)
		b.Run(kind.name+"/arrives", func(b *testing.B) { perLoad(b, func() { r.arrive(together) }) })
		b.Run(kind.name+"/starts", func(b *testing.B) { perLoad(b, func() { r.start(together) }) })
	}
}

// fillLarge puts keys as many clients do who each create some with a transaction: nearly in order.
func (r *rig) fillLarge(key string, value, atOnce int) {
	const clients = 400
	text := make([]byte, value)
	rng := rand.New(rand.NewPCG(1, 0))
	for from := 0; from < largeKeys; from += clients * atOnce {
		for _, client := range rng.Perm(clients) {
			w := r.store.Begin()
			for i := range atOnce {
				if k := from + client*atOnce + i; k < largeKeys {
					w.Put(fmt.Appendf(nil, key, k), text, 0)
				}
			}
			w.End()
			if r.store.FreshOps() >= 10_000 {
				r.flush()
			}
		}
	}
	r.flush()
}

// arrive makes a state of what another one sends.
func (r *rig) arrive(together func(...func())) {
	pin, err := r.db.Pin()
	if err != nil {
		r.t.Fatal(err)
	}
	defer pin.Close()
	o := options()
	o.Together = together
	to, err := backend.Fill(r.fs, "arrived", o, pin.Size())
	if err != nil {
		r.t.Fatal(err)
	}
	if _, err := io.CopyBuffer(struct{ io.Writer }{to}, io.NewSectionReader(pin, 0, pin.Size()), make([]byte, 1<<20)); err != nil {
		r.t.Fatal(err)
	}
	staged, err := to.Stage(pin.Size())
	if err != nil {
		r.t.Fatal(err)
	}
	if _, err := Open(staged.DB(), Recent{}); err != nil {
		r.t.Fatal(err)
	}
	if err := staged.Finish(); err != nil {
		r.t.Fatal(err)
	}
	if err := staged.Discard(); err != nil {
		r.t.Fatal(err)
	}
}

// start is what a member does with its state when it starts.
func (r *rig) start(together func(...func())) {
	if err := r.db.Close(); err != nil {
		r.t.Fatal(err)
	}
	o := options()
	o.Together = together
	s, err := backend.Survey(r.fs, stateDir, o, func(db *backend.DB) (err error) {
		r.store, err = Open(db, r.recent)
		return err
	})
	if err == nil {
		r.db, err = s.DB(), s.Open(true)
	}
	if err != nil {
		r.t.Fatal(err)
	}
}

func perLoad(b *testing.B, load func()) {
	begin := processorTime(b)
	for b.Loop() {
		load()
	}
	b.ReportMetric((processorTime(b)-begin).Seconds()/float64(b.N), "cpu-s/op")
}

func processorTime(b *testing.B) time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
