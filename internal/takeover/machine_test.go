package takeover

import (
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"path"
	"slices"
	"syscall"
	"testing"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/internal/etcddir"
	"github.com/quorumkv/quorumkv/internal/sim/memfs"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/datadir"
	"github.com/quorumkv/quorumkv/storage/founding"
	"github.com/quorumkv/quorumkv/storage/wal"
)

// The simulations run the real offers, decisions and file operations on a simulated disk. etcd and the conversion are models: a log is a
// list of terms, and converting copies it.

// etcdLog is the content of one of the model's WAL files. The newest file counts.
type etcdLog struct {
	Terms  []uint64 // of each entry
	Commit int
}

func (l etcdLog) at(index int) Position {
	return Position{Term: l.Terms[index-1], Index: uint64(index)}
}
func (l etcdLog) last() Position       { return l.at(len(l.Terms)) }
func (l etcdLog) sum(index int) uint32 { return crc32.ChecksumIEEE(fmt.Append(nil, l.at(index))) }

const (
	etcdClusterID = 0xe7cd
	modelState    = datadir.State + "/log"
	modelSnapshot = etcdSnap + "/1.snap"
)

// defect is a condition that etcd tolerates, and that must prevent a takeover.
type defect string

const (
	diverged    defect = "diverged keys"
	unreachable defect = "blocked peer port"
	full        defect = "no space for the winner's data"
)

// machine is a simulated host with one member's directory.
type machine struct {
	t           *testing.T
	rand        *rand.Rand
	id          uint64
	voters      []apply.Member
	fs          *memfs.FS
	separateWAL bool
	walFiles    int     // how many etcd has written
	log         etcdLog // what etcd wrote last

	defect defect
	lower  []string // see lowerLayer

	attempt  *attempt  // of the running process, while it waits
	decision *Decision // of the running process, after its switch
}

func newMachine(t *testing.T, r *rand.Rand, id uint64, voters int, separateWAL bool) *machine {
	m := &machine{t: t, rand: r, id: id, fs: memfs.New(r.Uint64(), ""), separateWAL: separateWAL}
	m.fs.SetAtomicRenames()
	for i := range uint64(voters) {
		m.voters = append(m.voters, apply.Member{ID: i + 1, Name: fmt.Sprint("m", i+1), PeerURLs: []string{fmt.Sprint("http://m", i+1, ":2380")}})
	}
	m.must(env.MakeDir(m.fs, "data"))
	return m
}

// withEtcd creates etcd's files.
func (m *machine) withEtcd() *machine {
	m.must(env.MakeDir(m.data(), etcdSnap), env.MakeDir(m.fs, m.walDir()))
	m.must(env.WriteFile(m.data(), datadir.EtcdDatabase, []byte("database")), env.WriteFile(m.data(), modelSnapshot, []byte("snapshot")))
	m.etcdWrites(etcdLog{Terms: []uint64{1}, Commit: 1})
	return m
}

func (m *machine) must(errs ...error) {
	m.t.Helper()
	if err := errors.Join(errs...); err != nil {
		m.t.Fatalf("member %d: %v", m.id, err)
	}
}

func (m *machine) data() env.FS {
	if m.lower != nil {
		return lowerLayer{env.Sub(m.fs, "data"), m.lower}
	}
	return env.Sub(m.fs, "data")
}

// lowerLayer is overlayfs without redirect_dir, with some directories in its lower layer.
type lowerLayer struct {
	env.FS
	dirs []string
}

func (l lowerLayer) Rename(from, to string) error {
	if _, err := l.List(from); err != nil {
		return l.FS.Rename(from, to)
	}
	if _, err := l.List(to); err == nil {
		return syscall.EEXIST // as os.Rename does
	}
	if slices.Contains(l.dirs, from) {
		return syscall.EXDEV
	}
	return l.FS.Rename(from, to)
}

// bake puts the directories that exist now into the lower layer of overlayfs.
func (m *machine) bake(dir string) {
	names, err := m.data().List(dir)
	if err != nil {
		return // a file
	}
	m.lower = append(m.lower, dir)
	for _, name := range names {
		m.bake(path.Join(dir, name))
	}
}

func (m *machine) walDir() string {
	if m.separateWAL {
		return "waldisk"
	}
	return "data/" + datadir.EtcdWAL
}

func (m *machine) disk() disk {
	d := disk{data: m.data(), rand: m.rand, member: func(dir string) env.FS { return env.Sub(m.data(), dir) }}
	d.claim = func(to env.FS, _ founding.Cluster) (founding.Base, error) {
		l, err := readLog(to, modelState)
		if err != nil {
			return founding.Base{}, err
		}
		return founding.Base{Snapshot: wal.Snapshot{Index: l.last().Index, Term: l.last().Term}}, nil
	}
	if m.separateWAL {
		d.separateWAL = env.Sub(m.fs, m.walDir())
	}
	return d
}

func readLog(files env.FS, name string) (l etcdLog, err error) {
	content, err := env.ReadFile(files, name, 1<<20)
	if err == nil {
		err = json.Unmarshal(content, &l)
	}
	return l, err
}

func writeLog(files env.FS, name string, l etcdLog) error {
	content, err := json.Marshal(l)
	if err != nil {
		return err
	}
	if err := env.MakeDir(files, path.Dir(name)); err != nil {
		return err
	}
	return env.WriteFile(files, name, content)
}

func walName(n int) string { return fmt.Sprintf("%04d.wal", n) }

func (m *machine) etcdWrites(l etcdLog) {
	m.walFiles++
	m.log = etcdLog{Terms: slices.Clone(l.Terms), Commit: l.Commit}
	m.must(writeLog(m.fs, path.Join(m.walDir(), walName(m.walFiles)), l))
}

// etcdCanServe reports whether an etcd would start, and fails the test if it would lack data. An etcd that was waiting for the lock has the
// database open already, so the first marker does not stop it.
func (m *machine) etcdCanServe(wasWaiting bool) bool {
	m.t.Helper()
	if blocked, _ := datadir.IsMarker(m.data(), datadir.EtcdDatabase); blocked && !wasWaiting {
		return false
	}
	if blocked, _ := env.Exists(m.data(), datadir.SnapMarker); blocked && !wasWaiting {
		return false
	}
	names := slices.DeleteFunc(m.fs.PeekDir(m.walDir()), func(name string) bool { return path.Ext(name) != ".wal" })
	if len(names) == 0 {
		m.t.Fatalf("member %d: etcd finds no WAL, and would bootstrap a new cluster", m.id)
	}
	if names = slices.DeleteFunc(names, func(name string) bool { return name == datadir.WALMarker }); len(names) == 0 {
		return false
	}
	if !slices.Contains(names, walName(m.walFiles)) {
		m.t.Fatalf("member %d: etcd would serve from %v, without its newest WAL file", m.id, names)
	}
	return true
}

// modelSource reads the model's files, as etcdSource reads etcd's.
type modelSource struct {
	m   *machine
	log etcdLog
}

func (s modelSource) offer() Offer {
	return Offer{
		Format: format, ClusterID: etcdClusterID, MemberID: s.m.id, Voters: s.m.voters,
		Last: s.log.last(), Commit: s.log.at(s.log.Commit), CommitSum: s.log.sum(s.log.Commit),
	}
}

func (s modelSource) term() uint64 { return s.log.last().Term }

func (s modelSource) has(p Position, sum uint32) bool {
	return int(p.Index) <= len(s.log.Terms) && s.log.at(int(p.Index)) == p && s.log.sum(int(p.Index)) == sum
}

// describe models a database that ends at the commit index, which differs between members. Each entry has added a revision.
func (s modelSource) leaseCheckpoints() (map[int64]int64, error) { return nil, nil }

func (s modelSource) describe() (*etcddir.Content, int64) {
	c := &etcddir.Content{Index: uint64(s.log.Commit), Revision: int64(s.log.Commit), Hashes: map[int64]uint64{}}
	for index := 1; index <= s.log.Commit; index++ {
		if c.Hashes[int64(index)] = uint64(s.log.sum(index)); s.m.defect == diverged {
			c.Hashes[int64(index)]++
		}
	}
	return c, int64(len(s.log.Terms))
}

func (s modelSource) keepsAccessAfter(uint64) bool { return true }

func (s modelSource) checkSpace(int64) error {
	if s.m.defect == full {
		return env.ErrNoSpace
	}
	return nil
}

func (s modelSource) convert(to env.FS) error { return writeLog(to, modelState, s.log) }

// start does what Prepare does before it polls.
func (m *machine) start() error {
	d := m.disk()
	layout, err := datadir.Inspect(d.data)
	if err != nil {
		return err
	}
	if layout == datadir.Switching {
		switch finished, err := d.finishReplacement(); {
		case err != nil:
			return err
		case finished:
			layout = datadir.Nested
		}
	}
	if layout == datadir.Nested {
		return m.serve()
	}
	stored, err := d.undo()
	if err != nil {
		return err
	}
	var from source
	if stored != nil && stored.Staged {
		from = stagedSource{*stored}
	} else {
		if err := m.checkEtcdFiles(m.data(), m.fs, m.walDir()); err != nil {
			return err
		}
		from = modelSource{m, m.log}
	}
	m.attempt, err = d.begin(from, stored)
	return err
}

// checkEtcdFiles fails unless all of etcd's files are in their places.
func (m *machine) checkEtcdFiles(data, walFiles env.FS, walDir string) error {
	for _, file := range [][2]string{{datadir.EtcdDatabase, "database"}, {modelSnapshot, "snapshot"}} {
		if got, err := env.ReadFile(data, file[0], 100); string(got) != file[1] {
			return fmt.Errorf("%s has %q, error %v", file[0], got, err)
		}
	}
	for n := 1; n <= m.walFiles; n++ {
		if _, err := readLog(walFiles, path.Join(walDir, walName(n))); err != nil {
			return err
		}
	}
	return nil
}

// serve is the start of a member that has switched.
func (m *machine) serve() error {
	m.attempt = nil
	if err := m.disk().tidy(); err != nil {
		return err
	}
	member := env.Sub(m.data(), datadir.Member)
	d, err := load[Decision](member, decisionFile)
	if err != nil {
		return err
	}
	if id, err := wal.LoadIdentity(member); err != nil || id.ClusterID != d.ClusterID || id.MemberID != m.id {
		return fmt.Errorf("identity %+v does not match decision %+v: %w", id, d, err)
	}
	if state, err := env.Exists(member, datadir.State); err != nil || state != (d.Winner == m.id) {
		return fmt.Errorf("the winner is %d, and this member has a state: %t, error %w", d.Winner, state, err)
	}
	m.decision = &d
	return nil
}

// step returns nil also while the member has to wait.
func (m *machine) step(replies []reply) error {
	err := m.attempt.step(replies)
	if _, waits := errors.AsType[waiting](err); waits || errors.Is(err, errPollAgain) {
		return nil
	}
	if err != nil {
		return err
	}
	return m.serve()
}

// reply is what a poll of this machine returns. It passes through the wire format.
func (m *machine) reply() reply {
	r := reply{peer: m.voters[m.id-1], err: errors.New("connection refused")}
	status := Status{Decision: m.decision}
	if m.attempt != nil {
		status = m.attempt.status()
	}
	if document := status.Encode(); document != nil && m.defect != unreachable {
		r.Status, r.err = decodeStatus(document)
	}
	return r
}

// crashAt runs f, and reports whether it reached its n-th file operation, before which the process is stopped.
func (m *machine) crashAt(n int, f func() error) (crashed bool, err error) {
	m.fs.SetHook(memfs.CrashAt(n))
	crashed, err = memfs.Catch(f)
	m.fs.SetHook(nil)
	return crashed, err
}

var errDisk = errors.New("injected disk error")

// failAt runs a step whose n-th file operation fails. After a failure, either the switch is committed or etcd has all its files.
func (m *machine) failAt(n int, step func() error) (failed bool, err error) {
	m.t.Helper()
	m.fs.SetHook(func(memfs.Op) error {
		if n--; n == 0 {
			return errDisk
		}
		return nil
	})
	err = step()
	m.fs.SetHook(nil)
	if !errors.Is(err, errDisk) {
		return false, err
	}
	if !m.switched() {
		m.must(m.checkEtcdFiles(m.data(), m.fs, m.walDir()))
	}
	if m.etcdCanServe(false) == m.switched() {
		m.t.Fatalf("member %d: switched: %t, and the same for whether etcd can serve, after: %v", m.id, m.switched(), err)
	}
	return true, nil
}

// kill ends the process. With a power cut, any part of what was not synced is lost.
func (m *machine) kill(powerCut bool) {
	m.attempt, m.decision = nil, nil
	if m.fs = m.fs.ProcessCrash(); powerCut {
		m.fs = m.fs.CrashClone(m.rand, "")
	}
}

func (m *machine) switched() bool {
	layout, err := datadir.Inspect(m.data())
	m.must(err)
	return layout == datadir.Nested
}

// rollBack runs the manual's rollback command.
func (m *machine) rollBack() {
	m.kill(false)
	aside := fmt.Sprint("member.", m.rand.Uint64())
	m.must(rename(m.data(), datadir.Etcd, aside), rename(m.data(), aside+"/etcd", datadir.Etcd), m.data().SyncDir(aside))
	m.must(m.checkEtcdFiles(m.data(), m.fs, m.walDir()))
}
