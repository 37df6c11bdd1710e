package testbed

import (
	"context"
	"math"
	"os"
	"os/exec"
	"sync"
	"time"
)

func slowSyncs(m *Member, step Step) func() { return delaySyncs(m, milliseconds(step.Strength)) }

func hangSyncs(m *Member, _ Step) func() { return endOnKill(m, delaySyncs(m, math.MaxInt64)) }

func delaySyncs(m *Member, d time.Duration) func() {
	m.syncs.Set(d)
	return func() { m.syncs.Set(m.bed.config.NormalSync) }
}

func fillVolume(m *Member, step Step) func() {
	m.volume.Fill(int64(step.Strength) * mib)
	return m.volume.Reset
}

func freezeVolume(m *Member, _ Step) func() {
	m.volume.Freeze()
	return endOnKill(m, m.volume.Reset)
}

// endOnKill returns a function that calls end, unless [Member.Kill] has done so.
func endOnKill(m *Member, end func()) func() {
	end = sync.OnceFunc(end)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.hangs = append(m.hangs, end)
	return end
}

// limitDisk applies the limit to each of the member's processes.
func limitDisk(m *Member, step Step) func() {
	return inBackground(func(ctx context.Context) {
		for limited := int64(0); ctx.Err() == nil; Sleep(ctx, pollInterval) {
			if generation := m.Generation(); generation != limited && generation%2 == 1 {
				limited = generation
				if _, err := m.throttles[step.Strength].Limit(m.Node); err != nil && m.Running() {
					m.bed.t.Errorf("limit the disk of %s: %v", m.Name, err)
				}
			}
		}
	})
}

func deleteDirectory(m *Member, _ Step) func() {
	m.MayExit()
	// The rename keeps the member from creating files during the removal.
	doomed := m.dataDir + ".deleted"
	err := os.Rename(m.dataDir, doomed)
	if err == nil {
		err = os.RemoveAll(doomed)
	}
	if err != nil {
		m.bed.t.Errorf("delete the data directory of %s: %v", m.Name, err)
	}
	return nil
}

func protectDirectory(m *Member, _ Step) func() {
	m.MayExit()
	chattr := func(attribute string) {
		// chattr changes a directory before it lists the entries, so the member cannot rename one of them meanwhile.
		// chattr -R would fail at the symbolic link to a separate WAL volume.
		chattr := exec.Command("find", m.dataDir, "!", "-type", "l", "-exec", "chattr", attribute, "{}", "+")
		if output, err := chattr.CombinedOutput(); err != nil {
			m.bed.t.Errorf("chattr %s on the data directory of %s: %v: %s", attribute, m.Name, err, output)
		}
	}
	chattr("+i")
	return func() { chattr("-i") }
}
