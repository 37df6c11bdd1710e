package takeover

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/storage/convert"
	"github.com/quorumkv/quorumkv/storage/datadir"
	"github.com/quorumkv/quorumkv/storage/founding"
)

// Directory is a prepared data directory. It may have no member yet.
type Directory struct {
	// Files has the member's files, which are at Path.
	Files env.FS
	Path  string
	// Nested is set if the directory has the layout below member/.
	Nested bool
	// Decision is nil unless a takeover or --force-new-cluster created the member.
	Decision *Decision
	// Fence has passed its checks, and is not stored yet.
	Fence Fence
}

// preparation is one call of Prepare.
type preparation struct {
	Config
	walDir string // see separateWALDir
	disk   disk
}

// Prepare makes a data directory ready for a member to start on. A takeover waits for the other voters, until ctx ends.
func Prepare(ctx context.Context, c Config) (Directory, error) {
	layout, err := datadir.Inspect(c.Files)
	if err != nil {
		return Directory{}, fmt.Errorf("%s: %w", c.DataDir, err)
	}
	// A folder "member" may be a mount point, and cannot become the file of the flat layout.
	if _, err := c.Files.List(datadir.Etcd); err == nil || c.Force {
		c.EtcdLayout = true
	}
	p, err := newPreparation(c, layout)
	if err != nil {
		return Directory{}, err
	}
	dir := datadir.Member
	switch layout {
	case datadir.Empty:
		dir, err = p.prepareEmpty()
	case datadir.Flat:
		dir, err = p.prepareFlat(ctx)
	case datadir.Nested:
		err = p.prepareNested(ctx)
	default:
		err = p.switchOver(ctx, layout)
	}
	if err != nil {
		return Directory{}, err
	}
	d := Directory{Files: p.disk.member(dir), Path: p.DataDir, Nested: dir != ""}
	if d.Nested {
		d.Path = p.path(dir)
		if d.Decision, err = p.finishNested(); err != nil {
			return d, err
		}
	}
	d.Fence, err = c.CheckFence(ctx, d.Files, d.Decision)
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

// prepareEmpty returns the directory for a new member's files.
func (p *preparation) prepareEmpty() (dir string, err error) {
	if names, err := etcdWALFiles(p.etcdWALPath()); p.walDir != "" && (err != nil || len(names) > 0) {
		return "", errors.Join(err, fmt.Errorf("%w: %s has no data, but --wal-dir %s is unreadable or has etcd's WAL. Check --data-dir. To "+
			"start without data, empty --wal-dir", ErrRefused, p.DataDir, p.walDir))
	}
	if !p.EtcdLayout {
		return "", nil
	}
	// The file "member" is left if somebody has deleted the rest of a flat directory.
	if _, err := p.Files.List(datadir.Etcd); err != nil {
		if err := remove(p.Files, datadir.Etcd); err != nil {
			return "", err
		}
	}
	return datadir.Member, env.MakeDir(p.Files, datadir.Member)
}

// prepareFlat returns where the member's files are afterwards.
func (p *preparation) prepareFlat(ctx context.Context) (dir string, err error) {
	names, err := p.Files.List("")
	if err != nil || !slices.Contains(names, datadir.Identity) {
		return "", err // raftnode resumes an interrupted creation, and refuses everything else
	}
	if err := env.RemoveAll(p.Files, datadir.NewRoot); err != nil {
		return "", err
	}
	if err := p.checkWALDir(""); err != nil {
		return "", err
	}
	if p.Force {
		p.Publish(Status{})
		return datadir.Member, p.forceOwn(ctx, "")
	}
	if slices.Contains(names, datadir.Peers) && !slices.Contains(names, datadir.Etcd) {
		p.Logger.Warn("the file \"member\" is missing from the data directory, and the member starts with its data. If you removed it to "+
			"wipe the member, as with etcd, stop the member and empty the whole directory", "data-dir", p.DataDir)
	}
	return "", nil
}

func (p *preparation) prepareNested(ctx context.Context) error {
	names, err := p.Files.List(datadir.Member)
	if err != nil || !slices.Contains(names, datadir.Identity) {
		return err // as in prepareFlat
	}
	if err := p.checkWALDir(datadir.Member); err != nil {
		return err
	}
	switch {
	case !p.Force:
		return nil
	case slices.Contains(names, forcedFile):
		p.Logger.Warn("--force-new-cluster has no effect, because the previous start had it too. Remove the flag. To force a new cluster "+
			"again, delete this file", "file", p.path(path.Join(datadir.Member, forcedFile)))
		return nil
	}
	if err := errors.Join(p.disk.tidy(), datadir.WriteMarkers(p.Files)); err != nil {
		return err
	}
	p.Publish(Status{})
	return p.forceOwn(ctx, datadir.Member)
}

// switchOver turns etcd's data, or an unfinished switch, into the nested layout.
func (p *preparation) switchOver(ctx context.Context, layout datadir.Layout) error {
	if layout == datadir.Switching {
		if finished, err := p.disk.finishReplacement(); finished || err != nil {
			return err
		}
	}
	p.Publish(Status{})
	return p.switchOffered(ctx)
}

// finishNested runs at each start in the nested layout, and returns the stored decision, if any.
func (p *preparation) finishNested() (*Decision, error) {
	member := env.Sub(p.Files, datadir.Member)
	if err := p.disk.tidy(); err != nil {
		return nil, err
	}
	if !p.Force {
		if err := remove(member, forcedFile); err != nil {
			return nil, err
		}
	}
	d, err := load[Decision](member, decisionFile)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w. If all members have switched to this cluster, delete that file", p.path(datadir.Member), err)
	}
	if exists(p.path(datadir.EtcdBackup)) {
		p.Logger.Warn("etcd's files are kept for a rollback, which would drop all writes since the takeover. They hold old secrets: "+
			"delete them when you no longer need them", "directory", p.path(datadir.EtcdBackup), "see", "docs/migrate-from-etcd.md#roll-back-a-takeover")
	}
	return &d, nil
}

// Started records that a member exists in the directory. A new member's marker files come after its identity, so that a start that failed
// earlier leaves an empty directory.
func (d Directory) Started(data env.FS, force bool) error {
	if force {
		if err := markForced(d.Files); err != nil {
			return err
		}
	}
	return datadir.WriteMarkers(data)
}

// PeerStatus returns the document for peers that still wait for the decision, or nil.
func (d Directory) PeerStatus() []byte {
	if d.Decision == nil {
		return nil
	}
	return Status{Decision: d.Decision}.Encode()
}

// Abandon removes the directories of a member that was not created after all. It leaves everything that has files.
func (d Directory) Abandon(data env.FS) {
	if d.Nested && data.Remove(datadir.Member) == nil {
		_ = data.Remove(datadir.Etcd) // it may be a mount point
	}
}
