package sim

import (
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/storage/apply"
)

// Compression says whether and when a cluster enables compression.
type Compression string

const (
	compressionOff     Compression = ""
	compressionInitial Compression = "clusters that enabled compression when they were bootstrapped"
	compressionLater   Compression = "clusters in which the operator enabled compression during faults"
)

// Counts of what clients propose while compression is enabled.
const (
	compressedRequests     = "compressed requests"
	incompressibleRequests = "large requests that did not shrink"
)

// compressions gives some seeds large values, and enables compression in most of them. The model checks that the log has compressed requests
// only at their level; the usual checks of reads, watches and snapshots compare the values.
type compressions struct {
	noFault
	during bool // compression was enabled before the faults ended
}

// largeValuesPerRun keeps the state small enough for the time limits of the trials.
const largeValuesPerRun = 60

func (*compressions) draw(rng *rand.Rand, o *Options) {
	mode := rng.IntN(10)
	if mode >= 5 {
		return
	}
	operations := float64(o.Clients*o.OperationsInFlight) * float64(o.Faulty) / float64(o.ThinkMean)
	o.LargeValues = min(0.2, largeValuesPerRun/operations)
	o.Compression = [...]Compression{compressionOff, compressionInitial, compressionInitial, compressionLater, compressionLater}[mode]
}

func (*compressions) floors() []floor {
	var all []floor
	for _, f := range []struct {
		what string
		want int
	}{{string(compressionInitial), 200}, {string(compressionLater), 200}, {compressedRequests, 2_000}, {incompressibleRequests, 900}} {
		all = append(all, floor{compressionRow, f.what, f.want, func(c *Counts) int { return c.Faults[f.what] }})
	}
	return all
}

const compressionRow = 36

func (f *compressions) plan(w *world) {
	if w.opt.Compression == compressionLater {
		w.every(4*time.Second, func() { f.enable(w.nodes[w.rng.IntN(len(w.nodes))], func() {}) })
	}
}

func (f *compressions) calm(n *node) {
	if !f.during && n.w.check.model.compresses() {
		f.during = true
		n.w.count.Faults[string(n.w.opt.Compression)]++
	}
}

// enable is the operator's command.
func (*compressions) enable(n *node, then func()) {
	if n.raft == nil || n.paused {
		then()
		return
	}
	w := n.w
	w.trace.event(w.queue.now, n.id, "asked: enable compression")
	n.guard(func() {
		n.raft.Propose(&raftnode.Proposal{Request: apply.EnableCompressionRequest(), Done: func(_ apply.Response, err error) {
			expected := slices.ContainsFunc(rightAnswers, func(right error) bool { return errors.Is(err, right) })
			refused := errors.Is(err, raftnode.ErrOldForCompression) || errors.Is(err, raftnode.ErrDownForCompression)
			if !expected && !refused || err == nil && !w.check.model.compresses() {
				w.violation("node %d responds to enabling compression with %v, and the log has level %d", n.id, err,
					w.check.model.members().roster.Level)
			}
			then()
		}})
	})
}

// trial checks that only the operator or a bootstrap enables compression, and that the operator's command works in a healthy cluster.
// The command is repeated, because the leader rightly refuses it until it has heard from every member.
func (f *compressions) trial(w *world) {
	switch w.opt.Compression {
	case compressionOff:
		if w.check.model.compresses() {
			w.violation("compression is enabled, and nobody asked for it")
		}
	case compressionLater:
		asking := false
		w.within(2*fullLimit, func() bool {
			if !asking && !w.check.model.compresses() {
				asking = true
				f.enable(w.nodes[w.rng.IntN(len(w.nodes))], func() { w.queue.after(time.Second, func() { asking = false }) })
			}
			return w.check.model.compresses()
		}, "all members are healthy, and the operator could not enable compression")
	}
}

// enlarge makes a value large. Two out of three such values are compressible.
func enlarge(rng *rand.Rand, value string) string {
	b := append([]byte(value), ' ')
	compressible := rng.IntN(3) > 0
	for size := 900 + rng.IntN(1500); len(b) < size; {
		if compressible && len(b) > 32 && rng.IntN(8) == 0 {
			from := rng.IntN(len(b) - 24)
			b = append(b, b[from:from+24]...)
		} else {
			b = append(b, byte('A'+rng.IntN(26)))
		}
	}
	return string(b)
}

// compress does what the server does to a request before it proposes it.
func (n *node) compress(request []byte) []byte {
	proposed := n.view.Compress(request)
	switch {
	case apply.IsCompressed(proposed):
		n.w.count.Faults[compressedRequests]++
	case n.view != nil && n.view.Compresses() && len(request) > 1<<10:
		n.w.count.Faults[incompressibleRequests]++
	}
	return proposed
}

// levelOfCompression is the level from which on the log may have compressed requests.
const levelOfCompression = 3

func (m *model) compresses() bool { return m.members().roster.Level >= levelOfCompression }

// expand returns a committed request as its client sent it.
func (m *model) expand(request []byte) ([]byte, error) {
	if apply.IsCompressed(request) && !m.compresses() {
		return nil, errors.New("a request is compressed, although members without compression may take part")
	}
	return apply.Expand(request)
}
