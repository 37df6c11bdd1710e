package raftnode

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/raftnode/ballast"
	"github.com/quorumkv/quorumkv/storage/wal"
)

// openLog opens the WAL at boot. log and err are the result of reading it. If entries are lost, openLog repairs the WAL when the state
// covers all of them, and otherwise returns a logRepair, which needs the help of peers.
func (n *Node) openLog(log *wal.Reading, err error, applied uint64) (rec wal.Recovered, _ *logRepair, _ error) {
	cfg := walConfig(n.cfg, n.identity)
	if err == nil {
		rec, err = n.disk.openLog(n.env.FS, cfg, log, applied)
	}
	var corrupt *wal.CorruptError
	if !errors.As(err, &corrupt) && !errors.Is(err, fs.ErrNotExist) {
		return rec, nil, err
	}
	n.logger.Error("write-ahead log has lost entries", "error", err)
	salvaged, salvageErr := wal.Salvage(n.env.FS, walDir, cfg, applied)
	if salvageErr != nil {
		return rec, nil, errors.Join(err, salvageErr)
	}
	p := &logRepair{replica: &n.replica, host: n, disk: &n.disk, donors: n.donors, fetcher: n.fetcher}
	p.plan(salvaged, n.state.machine)
	entries, joined := p.joinTail()
	if !joined {
		if p.cause == nil {
			p.cause = corrupt
		}
		return rec, p, nil
	}
	if err := p.rewriteWAL(entries, 0); err != nil {
		return rec, nil, err
	}
	n.stats.Repairs++
	n.logger.Warn("WAL repaired: all corrupt entries were already applied to the state file", "index", applied)
	rec, err = n.disk.openLog(n.env.FS, cfg, nil, applied)
	return rec, nil, err
}

// openLog opens the WAL for appending. It reads the WAL first if log is nil.
func (d *disk) openLog(f env.FS, cfg wal.Config, log *wal.Reading, applied uint64) (rec wal.Recovered, err error) {
	err = ballast.Spend(f, func() (err error) {
		if log == nil {
			if log, err = wal.Read(f, walDir, cfg); err != nil {
				return err
			}
		}
		d.log, rec, err = log.Open(applied)
		log = nil // a Reading can be opened only once, even if that fails
		return err
	})
	return rec, err
}

// prepareRepair puts the node into the phase repairing, with the intact prefix of the log in memory.
func (n *Node) prepareRepair(p *logRepair) error {
	n.mem.reset(p.base.Index, p.base.Term, p.committed.ConfState)
	n.mem.append(p.prefix)
	if n.mem.conf == nil {
		n.mem.conf = p.base.ConfState
	}
	if n.mem.conf == nil {
		n.mem.conf = initialConf(n.founders)
	}
	n.mem.setHard(n.disk.hard.Term, n.disk.hard.Vote, p.committed.Index)
	if p.peer = n.donors.first(); p.peer == 0 {
		return fmt.Errorf("%s; there is no other member to fetch the entries from, and nothing was changed on disk: "+
			"restore this member from a backup, or %s", p.describeLoss(), n.lastResort())
	}
	n.repair = p
	n.logger.Warn("not participating in the cluster until the WAL is repaired", "missing", p.describeLoss())
	return nil
}

// logRepaired resumes the boot with the repaired WAL. It starts raft if there is a state, and otherwise rebuilds or fetches one.
func (n *Node) logRepaired(rec wal.Recovered, hard wal.HardState) {
	n.repair = nil
	n.mem.reset(rec.Base.Index, rec.Base.Term, n.mem.conf)
	n.mem.append(rec.Entries)
	n.mem.setHard(hard.Term, hard.Vote, rec.CommitHint)
	n.appends.idleFrom = n.env.Clock.Now()
	switch {
	case n.state.machine != nil:
		n.adopt()
	case rec.Base.Index == initialIndex:
		n.do(n.applyLane, n.rebuildFirst, func(err error) {
			switch {
			case errors.Is(err, env.ErrNoSpace): // a fetch waits for space
				n.fetcher.requestLater(n.donors.first())
			case err != nil:
				n.fail(err)
			default:
				n.adopt()
			}
		})
	default:
		n.fetcher.request(n.donors.first())
	}
}
