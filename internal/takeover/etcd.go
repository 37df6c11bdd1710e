package takeover

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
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
	var locked []*os.File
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

// openEtcd reads etcd's files, which must be locked.
func (p *preparation) openEtcd() (*etcddir.Dir, error) {
	snap := env.Sub(p.Files, etcdSnap)
	files := etcddir.Files{Snap: snap, DB: snap}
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
	p.Logger.Info("found etcd's data directory, reading its WAL", "data-dir", p.DataDir)
	dir, err := etcddir.Open(files)
	if err != nil || p.Force {
		return dir, err
	}
	if err := dir.CheckMembership(); err != nil {
		return nil, errors.Join(err, dir.Close())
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

func (s etcdSource) convert(to env.FS) error {
	if err := s.p.requireSpace(s.dir.Bytes()); err != nil {
		return err
	}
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
