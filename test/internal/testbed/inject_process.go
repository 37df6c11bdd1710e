package testbed

import (
	"context"
	"math/rand/v2"
	"time"
)

// These injectors leave a member alone that has exited by itself, so that its suite still sees the exit.

const (
	heartbeatInterval = 100 * time.Millisecond
	betweenRestarts   = 5 * time.Second
)

func milliseconds(n int) time.Duration { return time.Duration(n) * time.Millisecond }

func kill(m *Member, _ Step) func() {
	if !m.Running() {
		return nil
	}
	m.Kill()
	return m.startAgain
}

func terminate(m *Member, _ Step) func() {
	if !m.Running() {
		return nil
	}
	m.stop()
	return m.startAgain
}

func powerOff(m *Member, step Step) func() {
	if !m.Running() {
		return nil
	}
	reconnect := onLinks(cut, uplink)(m, step)
	m.Kill()
	return func() {
		reconnect()
		m.startAgain()
	}
}

func pause(m *Member, _ Step) func() {
	if !m.Running() {
		return nil
	}
	m.Pause()
	return m.Continue
}

func restart(m *Member) {
	if m.Running() {
		m.stop()
		m.startAgain()
	}
}

func restartInTurn(m *Member, _ Step) func() {
	turn := time.Duration(m.number()) * betweenRestarts
	return inBackground(func(ctx context.Context) {
		if Sleep(ctx, turn) == nil {
			restart(m)
		}
	})
}

func changeAddress(m *Member, step Step) func() {
	if !m.Running() {
		return nil
	}
	m.Kill()
	m.bed.Network.Renumber(m.Host)
	m.Start()
	return inBackground(func(ctx context.Context) {
		Sleep(ctx, milliseconds(step.Strength))
		m.bed.Network.Publish(m.Host)
	})
}

// pauseRepeatedly lets the process run for gap between two pauses, and for up to jitter longer. It logs the actual lengths of the pauses,
// which a busy machine extends.
func pauseRepeatedly(gap, jitter time.Duration) injector {
	return func(m *Member, step Step) func() {
		return inBackground(func(ctx context.Context) {
			for ctx.Err() == nil && m.Running() {
				paused := time.Now()
				m.Pause()
				Sleep(ctx, milliseconds(step.Strength)-time.Since(paused))
				m.Continue()
				m.bed.AppendLog("freezes.txt", "%s froze %s for %v\n", paused.Format("15:04:05.000"), m.Name, time.Since(paused))
				Sleep(ctx, gap+rand.N(jitter+1))
			}
		})
	}
}
