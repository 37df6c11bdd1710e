package takeover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"path/filepath"
	"slices"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/storage/convert"
	"github.com/quorumkv/quorumkv/storage/datadir"
	"github.com/quorumkv/quorumkv/storage/founding"
)

// Directory is a data directory as [Inspect] found it. Its methods carry out what the caller has decided to do with it.
type Directory struct {
	Layout datadir.Layout
	// Files has the member's files, or will have them. They are at Path.
	Files env.FS
	Path  string
	// Nested is set if those files are below member/.
	Nested bool
	// Decision is nil unless a takeover or --force-new-cluster created the member.
	Decision *Decision
	// Forced is set if the member's previous start had --force-new-cluster.
	Forced bool

	p           *preparation
	hasIdentity bool
}

// preparation has what the operations on one data directory share.
type preparation struct {
	Config
	walDir string // see separateWALDir
	disk   disk
}

// Inspect finds the member's files, and checks them against --wal-dir. It changes nothing, and the data directory need not exist.
func Inspect(c Config) (d Directory, err error) {
	if d.Layout, err = datadir.Inspect(c.Files); err != nil && (exists(c.DataDir) || !errors.Is(err, fs.ErrNotExist)) {
		return d, fmt.Errorf("%s: %w", c.DataDir, err)
	}
	// A folder "member" may be a mount point, and cannot become the file of the flat layout.
	if _, err := c.Files.List(datadir.Etcd); err == nil || c.Force {
		c.EtcdLayout = true
	}
	if d.p, err = newPreparation(c, d.Layout); err != nil {
		return d, err
	}
	d.Nested = d.Layout != datadir.Flat && (d.Layout != datadir.Empty || c.EtcdLayout)
	if d.Files, d.Path = d.p.disk.member(d.dir()), c.DataDir; d.Nested {
		d.Path = c.path(datadir.Member)
	}
	switch d.Layout {
	case datadir.Empty:
		return d, cmp.Or(d.p.checkNoEtcdWAL(), d.p.checkPreparedWAL(d.dir()))
	case datadir.Flat, datadir.Nested:
		err = d.inspectMember()
	}
	return d, err
}

func newPreparation(c Config, layout datadir.Layout) (p *preparation, err error) {
	p = &preparation{Config: c}
	if p.walDir, err = separateWALDir(c, layout); err != nil {
		return nil, err
	}
	p.disk = disk{
		data: c.Files, rand: c.Rand,
		claim: func(to env.FS, cluster founding.Cluster) (founding.Base, error) {
			return convert.Claim(to, cluster, c.Backend)
		},
		member: func(dir string) env.FS {
			if p.walDir == "" {
				return env.Sub(c.Files, dir)
			}
			return walElsewhere{FS: env.Sub(c.Files, dir), parent: p.walDir, rand: c.Rand}
		},
	}
	if p.walDir != "" {
		p.disk.separateWAL = env.Dir(p.walDir)
	}
	return p, nil
}

// dir is the directory of the member's files, relative to the data directory.
func (d Directory) dir() string {
	if d.Nested {
		return datadir.Member
	}
	return ""
}

// RelocatedWAL returns the directory at which a start will point the member's link because of --wal-dir, or "". It may also be called if
// [Inspect] has failed.
func (d Directory) RelocatedWAL() string {
	if !d.hasIdentity {
		return ""
	}
	return d.p.ownWAL(d.dir())
}

// checkNoEtcdWAL fails if the data directory is empty but --wal-dir is not, which suggests a wrong --data-dir.
func (p *preparation) checkNoEtcdWAL() error {
	if names, err := etcdWALFiles(p.etcdWALPath()); p.walDir != "" && (err != nil || len(names) > 0) {
		return errors.Join(err, fmt.Errorf("%w: %s has no data, but --wal-dir %s is unreadable or has etcd's WAL. Check --data-dir. To "+
			"start without data, move the contents of --wal-dir aside", ErrRefused, p.DataDir, p.walDir))
	}
	return nil
}

func (d *Directory) inspectMember() error {
	names, err := d.Files.List("")
	if d.hasIdentity = slices.Contains(names, datadir.Identity); err != nil || !d.hasIdentity {
		return err // raftnode resumes an interrupted creation, and refuses everything else
	}
	if err := d.p.inspectWALDir(d.dir()); err != nil || !d.Nested {
		return err
	}
	if d.Forced = slices.Contains(names, forcedFile); slices.Contains(names, decisionFile) {
		decision, err := load[Decision](d.Files, decisionFile)
		if err != nil {
			return fmt.Errorf("%s: %w. If all members have switched to this cluster, move that file aside", d.Path, err)
		}
		d.Decision = &decision
	}
	return nil
}

// TakeOver turns etcd's data, or an unfinished switch, into the nested layout. It waits for the other voters until ctx ends.
// The caller must inspect the directory again afterwards.
func (d Directory) TakeOver(ctx context.Context) error {
	if err := d.sync(); err != nil {
		return err
	}
	if dir := d.p.walDir; dir != "" { // a repeated takeover and a rollback need etcd's WAL
		if err := errors.Join(datadir.SyncEtcdWAL(d.p.disk.separateWAL), env.SyncParents(dir)); err != nil {
			return fmt.Errorf("sync WAL directory %s: %w", dir, err)
		}
	}
	if d.Layout == datadir.Switching {
		if finished, err := d.p.disk.finishReplacement(); finished || err != nil {
			return err
		}
	}
	d.p.Publish(Status{})
	return d.p.switchOffered(ctx)
}

// Force makes the directory's member the only member of a new cluster. The caller must inspect the directory again afterwards.
func (d Directory) Force(ctx context.Context) error {
	if err := d.tidy(); err != nil {
		return err
	}
	if d.Nested {
		if err := datadir.WriteMarkers(d.p.Files); err != nil {
			return err
		}
	}
	d.p.Publish(Status{})
	return d.p.forceOwn(ctx, d.dir())
}

// CheckForce fails if Force would be refused. It changes nothing on disk.
func (d Directory) CheckForce(ctx context.Context) error {
	source, err := d.p.openForForce(ctx, d.dir())
	if err != nil {
		return err
	}
	return source.Close()
}

// tidy removes what an interrupted operation has left, and corrects the link to the WAL.
func (d Directory) tidy() error {
	if d.hasIdentity {
		if err := d.p.checkWALDir(d.dir()); err != nil {
			return err
		}
	}
	if d.Nested {
		return d.p.disk.tidy()
	}
	if !d.hasIdentity {
		return nil
	}
	return env.RemoveAll(d.p.Files, datadir.NewRoot)
}

// sync makes the directory durable, together with the paths to it and to the parts of it that may be on other disks.
func (d Directory) sync() error {
	parts := []string{d.p.DataDir, d.Path, filepath.Join(d.Path, datadir.WAL), filepath.Join(d.Path, datadir.State)}
	if err := errors.Join(datadir.Sync(d.p.Files), env.SyncParents(parts...)); err != nil {
		return fmt.Errorf("sync data directory %s: %w", d.p.DataDir, err)
	}
	return nil
}

// Use makes the directory ready for a Raft node, which may have to create its files.
func (d Directory) Use() error {
	p := d.p
	_, notFolder := p.Files.List(datadir.Etcd)
	if d.Layout == datadir.Empty && d.Nested {
		if notFolder != nil { // the file "member" is left if somebody has deleted the rest of a flat directory
			if err := remove(p.Files, datadir.Etcd); err != nil {
				return err
			}
		}
		if err := env.MakeDir(p.Files, datadir.Member); err != nil {
			return err
		}
	}
	if err := d.tidy(); err != nil {
		return err
	}
	if !d.hasIdentity {
		if err := p.clearPlaceOfWAL(d.dir()); err != nil {
			return err
		}
	}
	if err := d.sync(); err != nil { // after tidy, which corrects the link to the WAL
		return err
	}
	if !d.Nested && d.hasIdentity && exists(p.path(datadir.Peers)) && !exists(p.path(datadir.Etcd)) {
		p.Logger.Warn("the file \"member\" is missing from the data directory, and the member starts with its data. If you removed it to "+
			"wipe the member, as with etcd, stop the member and move the whole directory aside", "data-dir", p.DataDir)
	}
	if d.Decision != nil && exists(p.path(datadir.EtcdBackup)) {
		p.Logger.Warn("etcd's files are kept for a rollback, which would drop all writes since the takeover. They hold old secrets: delete them "+
			"once you have checked the data and have a backup", "directory", p.path(datadir.EtcdBackup),
			"see", "docs/migrate-from-etcd.md#roll-back-a-takeover")
	}
	if d.Nested && !p.Force {
		return remove(d.Files, forcedFile)
	}
	return nil
}

// CheckAccess fails unless this process may write the member's files, or create them.
func (d Directory) CheckAccess() error {
	for _, root := range []string{d.Path, filepath.Join(d.Path, datadir.WAL) + "/"} { // the slash follows a link
		err := filepath.WalkDir(root, func(name string, entry fs.DirEntry, _ error) error {
			if entry != nil && entry.Name() == "lost+found" {
				return fs.SkipDir
			}
			return env.CheckWritable(name, true)
		})
		if err != nil {
			return err
		}
	}
	if d.p.walDir != "" && !d.hasIdentity {
		return env.CheckWritable(d.p.walDir, true)
	}
	return nil
}

// ForcedFile returns the path of the file that Forced stands for.
func (d Directory) ForcedFile() string { return path.Join(d.Path, forcedFile) }

// Started records that a member exists in a nested directory. A new member's markers come after its identity, so that a start that
// failed earlier leaves an empty directory.
func (d Directory) Started() error {
	if d.p.Force {
		if err := markForced(d.Files); err != nil {
			return err
		}
	}
	return datadir.WriteMarkers(d.p.Files)
}

// PeerStatus returns the document for peers that still wait for the decision, or nil.
func (d Directory) PeerStatus() []byte { return Status{Decision: d.Decision}.Encode() }

// Abandon removes the directories of a member that was not created after all. It leaves everything that has files.
func (d Directory) Abandon() {
	if d.Nested && d.p.Files.Remove(datadir.Member) == nil {
		_ = d.p.Files.Remove(datadir.Etcd) // it may be a mount point
	}
}

// OthersWithEtcdData describes the other members of --initial-cluster that run etcd, or wait to take over its data.
func (c Config) OthersWithEtcdData(ctx context.Context) (found []string) {
	replies := poll(ctx, c.Prober, c.Others, probeTimeout)
	for _, r := range replies {
		if r.etcd || r.Offer != nil {
			found = append(found, r.String())
		}
	}
	if len(found) == 0 { // one member with a wrong certificate must not keep the others from bootstrapping
		c.warnOfUnidentified(replies)
	}
	return found
}
