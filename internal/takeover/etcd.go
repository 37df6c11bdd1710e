package takeover

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/fileutil"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/internal/etcddir"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/convert"
	"github.com/quorumkv/quorumkv/storage/datadir"
)

// An etcd that was just told to stop may need a moment to release its files.
const (
	lockTimeout = 5 * time.Second
	lockRetry   = 100 * time.Millisecond
)

// lockEtcd keeps etcd from using the directory until unlock is called.
func (p *preparation) lockEtcd(ctx context.Context) (unlock func(), err error) {
	for deadline := time.Now().Add(lockTimeout); ; {
		unlock, err := p.tryLockEtcd()
		if !errors.Is(err, env.ErrInUse) {
			return unlock, err
		}
		if time.Now().After(deadline) {
			return nil, fmt.Errorf("%w: etcd is still running on %s. Stop it first", ErrRefused, p.DataDir)
		}
		if err := sleep(ctx, lockRetry); err != nil {
			return nil, err
		}
	}
}

// tryLockEtcd locks the database, wherever an interrupted switch has left it. It also locks the newest WAL file, because etcd releases
// the database for a moment when it defragments.
func (p *preparation) tryLockEtcd() (unlock func(), err error) {
	var locked []io.Closer
	release := func() {
		for _, f := range locked {
			_ = f.Close() // nothing was written
		}
	}
	defer func() {
		if err != nil {
			release()
		}
	}()
	for _, name := range []string{datadir.EtcdDatabase, backupDatabase, path.Join(datadir.EtcdBackup, "snap/db")} {
		f, err := env.LockDatabase(p.path(name))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, err
		}
		locked = append(locked, f)
	}
	names, err := etcdWALFiles(p.etcdWALPath())
	if err != nil || len(names) == 0 {
		return release, err
	}
	f, err := fileutil.TryLockFile(filepath.Join(p.etcdWALPath(), names[len(names)-1]), os.O_WRONLY, 0)
	if errors.Is(err, fileutil.ErrLocked) {
		return nil, env.ErrInUse
	}
	if err != nil {
		return nil, err
	}
	locked = append(locked, f.File)
	return release, nil
}

// etcdWALFiles lists etcd's files in a WAL directory, oldest first. The directory may be missing.
func etcdWALFiles(dir string) ([]string, error) {
	names, err := env.Dir(dir).List("")
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return slices.DeleteFunc(names, func(name string) bool { return !datadir.IsEtcdWALFile(name) }), err
}

// checkFiles returns what would make the switch fail: leftovers, mount points and permissions. It changes nothing.
func (p *preparation) checkFiles() (problems []error) {
	if exists(p.path(datadir.EtcdBackup)) {
		problems = append(problems, fmt.Errorf("%w: %s is left from an earlier takeover. Move it away", ErrRefused, p.path(datadir.EtcdBackup)))
	}
	if snap := p.path(etcdSnap); env.IsMountPoint(snap) {
		problems = append(problems, fmt.Errorf("%w: %s is a mount point or a link to another file system, so its files cannot move to %s. "+
			"Put the whole folder %s on that file system", ErrRefused, snap, p.path(datadir.EtcdBackup), p.path(datadir.Etcd)))
	}
	needed := []string{p.path(datadir.Etcd), p.path(etcdSnap), p.path(datadir.EtcdDatabase), p.etcdWALPath()}
	add := func(dir string, selected func(string) bool) {
		names, _ := env.Dir(dir).List("") // the directory is checked too
		for _, name := range names {
			if selected(name) {
				needed = append(needed, filepath.Join(dir, name))
			}
		}
	}
	add(p.path(etcdSnap), isSnapshotFile)
	add(p.etcdWALPath(), isWALFile)
	for _, name := range needed {
		if err := checkAccess(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
			problems = append(problems, fmt.Errorf("%w: user %d cannot read and write %s: %w. Run QuorumKV as the owner of etcd's files, or "+
				"correct the owner with chown", ErrRefused, os.Getuid(), name, err))
		}
	}
	return problems
}

// openEtcd reads etcd's files. live is set if etcd is running.
func (p *preparation) openEtcd(live bool) (*etcddir.Dir, error) {
	snap := env.Sub(p.Files, etcdSnap)
	files := etcddir.Files{Snap: snap, DB: snap, Live: live}
	switch names, err := etcdWALFiles(p.etcdWALPath()); {
	case err != nil:
		return nil, err
	case len(names) > 0:
		files.WAL = env.Dir(p.etcdWALPath())
	case !p.Force:
		return nil, fmt.Errorf("%w: %s has etcd's database, but there is no WAL in %s. If etcd had --wal-dir, set the same one. To start a "+
			"single-member cluster from the database alone, which lacks the latest writes, set --force-new-cluster. Nothing was changed",
			ErrRefused, p.DataDir, p.etcdWALPath())
	}
	return etcddir.Open(files)
}

// checkData returns the reasons why the member must not offer etcd's data. It changes nothing.
func (p *preparation) checkData(dir *etcddir.Dir) (problems []error) {
	if !p.Force {
		problems = append(problems, dir.CheckMembership())
	}
	if !p.DropV2Keys {
		problems = append(problems, dir.CheckV2())
	}
	return append(problems, p.checkSpace(dir.Bytes()))
}

// dataWarnings returns what an operator should know about data that can be taken over.
func dataWarnings(s etcddir.Summary) (warnings []string) {
	if s.NoSpace {
		warnings = append(warnings, "etcd has a NOSPACE alarm. The takeover is refused if etcd's WAL ends with a write that etcd may have "+
			"rejected. Free space in etcd, and run `etcdctl alarm disarm`")
	}
	if s.OlderAuthRules {
		warnings = append(warnings, "authentication is enabled, and this etcd is older than 3.7. Like etcd 3.7, QuorumKV requires a login for "+
			"Status and MemberList. Programs that call them without one, such as RabbitMQ's peer discovery and Patroni 3.0.2, will fail. "+
			"Test or upgrade your clients first")
	}
	return warnings
}

// openChecked reads etcd's files, which must be locked, and makes all checks that precede an offer.
func (p *preparation) openChecked() (*etcddir.Dir, error) {
	if err := errors.Join(p.checkFiles()...); err != nil {
		return nil, err
	}
	p.Logger.Info("found etcd's data directory, reading its WAL", "data-dir", p.DataDir)
	dir, err := p.openEtcd(false)
	if err != nil {
		return nil, err
	}
	if err = errors.Join(p.checkData(dir)...); err == nil {
		err = newEtcdFiles(p.disk.data, p.disk.separateWAL, 0).tryLinks()
	}
	if err != nil {
		return nil, errors.Join(err, dir.Close())
	}
	for _, warning := range dataWarnings(dir.Summary()) {
		p.Logger.Warn(warning)
	}
	return dir, nil
}

// etcdSource is a data directory of etcd.
type etcdSource struct {
	dir *etcddir.Dir
	p   *preparation
	ctx context.Context // interrupts the conversion
}

func (s etcdSource) offer() Offer {
	sum := s.dir.Summary()
	if sum.MemberID == 0 { // a database alone does not say whose it is
		sum.MemberID = max(1, s.p.Rand.Uint64())
		if i := slices.IndexFunc(sum.Voters, func(m apply.Member) bool { return m.Name == s.p.Name }); i >= 0 {
			sum.MemberID = sum.Voters[i].ID
		}
	}
	return Offer{
		Format: format, ClusterID: sum.ClusterID, MemberID: sum.MemberID, Voters: sum.Voters,
		Last: Position(sum.Last), Commit: Position(sum.Commit), CommitSum: sum.CommitSum, RestoreHash: hex.EncodeToString(sum.RestoreHash),
	}
}

func (s etcdSource) term() uint64 { return s.dir.Summary().Term }

func (s etcdSource) has(p Position, sum uint32) bool { return s.dir.Has(etcddir.Position(p), sum) }

func (s etcdSource) keepsAccessAfter(index uint64) bool { return s.dir.KeepsAccessAfter(index) }

func (s etcdSource) describe() (*etcddir.Content, int64) {
	return s.dir.Summary().Content, s.dir.Bytes()
}

func (s etcdSource) leaseCheckpoints() (map[int64]int64, error) { return s.dir.LeaseCheckpoints() }

func (s etcdSource) checkSpace(bytes int64) error { return s.p.checkSpace(bytes) }

func (s etcdSource) convert(to env.FS) error {
	converted, err := s.dir.Convert(to, convert.Options{
		Backend: s.p.Backend, Rand: s.p.Rand, Together: s.p.Together, Interrupted: s.ctx.Err,
		Copied: s.p.progress("converting etcd's data", s.dir.Bytes()),
	})
	if err != nil {
		return fmt.Errorf("convert etcd's data: %w", err)
	}
	s.p.Logger.Info("converted etcd's data", "revision", converted.Revision, "keys", converted.Keys, "leases", converted.Leases,
		"users", converted.Users)
	return nil
}
