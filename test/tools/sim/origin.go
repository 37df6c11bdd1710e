package sim

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os" //determinism:ok the RAM disk for the files that bbolt maps
	"path/filepath"
	"slices"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/internal/sim/memfs"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/backend"
	"github.com/quorumkv/quorumkv/storage/convert"
	"github.com/quorumkv/quorumkv/storage/founding"
	"github.com/quorumkv/quorumkv/storage/recovery"
)

// Not every cluster starts empty. A restore, a migration from etcd and a recovery each leave a state that ordinary writes never produce: a
// revision without a change, a compaction that another program began, a log that starts in the middle. So some seeds first make up the
// history of an earlier cluster (predecessor.go), run the product's own tool on it, and start the nodes on the tool's output.

// Origin is where the first state of a cluster comes from.
type Origin string

const (
	originEmpty     Origin = ""
	originRestored  Origin = "starts from a restored snapshot"
	originMigrated  Origin = "starts from a snapshot of etcd"
	originRecovered Origin = "starts from a recovered member"
)

// clusterID is the ID of every simulated cluster.
const clusterID = 1

// origins chooses the origin. It injects nothing once the cluster runs.
type origins struct{ noFault }

func (origins) draw(rng *rand.Rand, o *Options) {
	switch rng.IntN(12) {
	case 0:
		o.Origin = originRestored
	case 1:
		o.Origin = originMigrated
	case 2: // a recovery leaves one member, to which the operator adds others
		o.Origin, o.Nodes, o.MemberChanges, o.CheckEvery = originRecovered, 1, true, 0
	default:
		return
	}
	// These clusters have random IDs, so a member on a wiped disk belongs to another cluster and the transport rejects it. The simulated
	// network does not compare cluster IDs.
	o.Impostors = 0
}

func (origins) floors() []floor {
	var all []floor
	for _, o := range []Origin{originRestored, originMigrated, originRecovered} {
		all = append(all, floor{32, string(o), 150, func(c *Counts) int { return c.Faults[string(o)] }})
	}
	return all
}

// inherit gives the nodes the data directories of their origin, and the model the history that led there.
func (w *world) inherit() error {
	if w.opt.Origin == originEmpty {
		return nil
	}
	w.count.Faults[string(w.opt.Origin)]++
	rng := rand.New(rand.NewPCG(w.seed, 0x59))
	p, err := newPredecessor(w, rng)
	if err != nil {
		return err
	}
	var index uint64
	if w.opt.Origin == originRecovered {
		index, err = w.recoverFrom(p, rng)
	} else {
		index, err = w.restoreFrom(p, rng)
	}
	if err != nil {
		return err
	}
	for _, n := range w.nodes {
		n.copyDirectory()
	}
	m := w.check.model
	m.succeed(index, w.founders)
	w.check.newest = m.revision
	for _, id := range sortedKeys(m.leases) {
		w.hold.check.asked(id, m.leases[id].seconds).granted = true // with its full TTL, from the start of the run
	}
	w.trace.event(0, 0, string(w.opt.Origin), index, uint64(m.revision), uint64(m.compact))
	return nil
}

var toolBackend = backend.Options{MapBytes: 64 << 20, NoSync: true}

// recoverFrom does what `quorumctl recover` does, and returns the index after which the new log begins.
func (w *world) recoverFrom(p *predecessor, rng *rand.Rand) (uint64, error) {
	old, err := p.directory(rng.IntN(len(p.entries) + 1))
	if err != nil {
		return 0, err
	}
	source, err := recovery.Open(old)
	if err != nil {
		return 0, err
	}
	n := w.nodes[0]
	ids := rand.New(&rigged{first: []uint64{clusterID, n.id}, rest: rng})
	// The revision stays, as for a voter, or jumps by one or by as much as for an observer.
	raise := [...]int64{0, 0, 1, 3e12}[rng.IntN(4)]
	_, err = source.Run(n.fs, source.Plan().Token, recovery.Options{Backend: toolBackend, Rand: ids, Revision: source.Plan().Revision + raise})
	w.check.model.jump(raise)
	return source.Plan().Index, errors.Join(err, source.Close())
}

// rigged is a random source whose first numbers are given, so that a tool draws the simulator's IDs.
type rigged struct {
	first []uint64
	rest  rand.Source
}

func (r *rigged) Uint64() uint64 {
	if len(r.first) == 0 {
		return r.rest.Uint64()
	}
	n := r.first[0]
	r.first = r.first[1:]
	return n
}

// restoredIndex is the index after which the log of a restored cluster begins.
const restoredIndex = 2

// restoreFrom does what `quorumctl snapshot restore` does, and returns the index after which the new logs begin.
func (w *world) restoreFrom(p *predecessor, rng *rand.Rand) (index uint64, err error) {
	snapshot := p.snapshot
	if w.opt.Origin == originMigrated {
		snapshot = p.etcdSnapshot
	}
	content, err := snapshot()
	if err != nil {
		return 0, err
	}
	file := snapshotFile{bytes.NewReader(content), filepath.Join(w.dir, "restored")}
	if err := os.WriteFile(file.name, content, 0o600); err != nil {
		return 0, err
	}
	source, err := convert.Open(file, file.Size(), false, func(int) {})
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, source.Close()) }()

	// The revision stays, or jumps by one, by as much as a restore's default, or to 16 digits as in earlier releases.
	bump := [...]int64{0, 1, 3e12, 1.8e15}[rng.IntN(4)]
	var disks []env.FS
	for _, n := range w.nodes {
		disks = append(disks, n.fs)
	}
	_, err = source.Found(disks, founding.Cluster{ID: clusterID, Members: w.founders}, convert.Options{
		Backend: toolBackend, Revisions: convert.Revisions{Bump: bump, Exact: bump == 0},
		Rand: rng, Copied: func(int) {}, Together: env.OneByOne,
	})
	w.check.model.jump(bump)
	w.check.model.reissueCredentials()
	return restoredIndex, err
}

type snapshotFile struct {
	*bytes.Reader
	name string
}

func (f snapshotFile) Name() string { return f.name }

// scratchDisk is a disk that belongs to no node.
func (w *world) scratchDisk(name string) (*memfs.FS, error) {
	dir := filepath.Join(w.dir, name)
	if err := os.Mkdir(dir, 0o700); err != nil {
		return nil, fmt.Errorf("make a disk: %w", err)
	}
	return memfs.New(w.seed, dir), nil
}

// jump raises the revision without a change and compacts there, as a restore or a recovery does. A jump of 0 does nothing.
func (m *model) jump(by int64) {
	if by > 0 {
		m.beforeJump = m.revision
		m.revision += by
		m.compact = m.revision
	}
}

// reissueCredentials invalidates every login from before the current auth revision, as a restore does.
func (m *model) reissueCredentials() {
	who := m.who()
	for _, name := range slices.Sorted(maps.Keys(who.users)) {
		who.users[name] = modelUser{since: who.revision, roles: who.users[name].roles}
	}
}

// succeed turns the model into a new cluster with the same keys, leases and users, whose log begins after index.
func (m *model) succeed(index uint64, founders []apply.Member) {
	m.index, m.first = index, m.revision
	m.moments = map[uint64]moment{index: {m.revision, m.compact}}
	clear(m.done)
	clear(m.epochs)
	for _, id := range sortedKeys(m.lived) {
		m.lived[id].from = index
	}
	users := *m.who()
	users.from = 0
	m.users = []*modelUsers{&users}
	m.found(founders)
	if len(users.users)+len(users.roles) > 0 {
		roster := &m.members().roster
		roster.Level = levelOfUsers
		for _, f := range founders {
			roster.Seats = append(roster.Seats, apply.Seat{Member: f.ID})
		}
	}
}

// after returns the next revision that can have a change.
func (m *model) after(revision int64) int64 {
	if m.beforeJump > 0 && revision >= m.beforeJump {
		return max(revision, m.first) + 1
	}
	return revision + 1
}

// boundary picks a revision at which history begins, the cluster's first or its compact revision, or a neighbour of one.
func (m *model) boundary(rng *rand.Rand) int64 {
	at := m.first
	if rng.IntN(2) == 0 {
		at = m.compact
	}
	return max(1, at+rng.Int64N(3)-1)
}
