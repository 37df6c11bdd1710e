package powerloss

import (
	"bytes"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/powercut"
)

const frequentCommits = "--backend-batch-interval=100ms"

var shortLog = []string{"--snapshot-count=20", "--snapshot-catchup-entries=5", frequentCommits}

// bootstrap covers the first start, a clean restart and a restart after SIGKILL.
func bootstrap(r *rig) {
	r.begin()
	for _, stop := range []func(){r.StopAll, r.KillAll, r.KillAll} {
		r.start()
		r.put(3)
		stop()
	}
}

func writes(r *rig) {
	r.start(frequentCommits)
	r.begin()
	r.underLoad(func() { r.awaitWrites(60) })
}

// segmentReuse cuts the power around the start of each WAL segment.
func segmentReuse(r *rig) {
	r.start(shortLog...)
	r.begin()
	for range 220 {
		r.pad(1 << 20)
		r.put(1)
	}
	r.moments = func(recordings []powercut.Recording) (moments []time.Time) {
		const flagsOffset, reusedFlag = 36, 2 // see the segment header in package wal
		reused, left := false, 0
		for _, request := range recordings[0].Requests {
			if bytes.HasPrefix(request.Data, []byte("QKVWAL")) {
				reused, left = reused || request.Data[flagsOffset]&reusedFlag != 0, 14
			} else if request.Data == nil && left > 0 {
				moments, left = append(moments, request.At), left-1
			}
		}
		if !reused {
			r.t.Fatal("no segment was reused")
		}
		return moments
	}
}

func defragment(r *rig) {
	r.start(frequentCommits)
	r.put(200)
	r.begin()
	r.underLoad(func() {
		ctl := "quorumctl --command-timeout 2m --endpoints " + r.Nodes[0].ClientURL()
		r.sh("%s compact --physical %d; %[1]s defrag; %[1]s defrag", ctl, r.Revision(0))
	})
	r.StopAll()
	r.sh("quorumctl defrag --data-dir n1/data")
}

func installSnapshot(r *rig) {
	r.start(shortLog...)
	behind := r.Nodes[2]
	behind.Stop()
	for range 100 { // beyond the first segment
		r.pad(64 << 10)
		r.put(1)
	}
	r.StopAll() // a leader keeps entries for a member that it has heard from recently
	r.Nodes[0].Start()
	r.Nodes[1].Restart()
	r.underLoad(func() {
		r.awaitWrites(60)
		r.begin()
		behind.Restart()
		r.Revision(2)
	})
	if !strings.Contains(serverLog(behind), "snapshot installed") {
		r.t.Fatal("the member has caught up without a snapshot")
	}
	r.moments = func(recordings []powercut.Recording) []time.Time { return recordings[2].Flushes() }
}

// repeatedCuts cuts one member or all of a running cluster, also while they recover from the previous cut.
func repeatedCuts(r *rig) {
	r.start(shortLog...)
	r.underLoad(func() {
		for range *cuts - 1 {
			victims := r.rng.Perm(len(r.Nodes))
			if r.rng.IntN(3) > 0 {
				victims = victims[:1]
			}
			for _, i := range victims {
				r.Nodes[i].Kill()
			}
			at := time.Now()
			for _, i := range victims {
				testkit.Must(r.t, checkLog(r.Nodes[i]))
				r.disks[i].Mount(r.disks[i].Unmount().Cut(at, r.keep(), r.rng))
				r.Nodes[i].Start()
			}
			r.passed++
			if r.rng.IntN(3) == 0 {
				r.Nodes[victims[0]].AwaitLogs("", 1+r.rng.IntN(4), testkit.Timeout)
			} else {
				r.start()
				r.put(1 + r.rng.IntN(30))
			}
		}
	})
	r.begin() // the last cut checks the result of all
}

// mixedArchitectures runs one member on an emulated arm64. After each cut another member does, so each architecture opens the other's files.
func mixedArchitectures(r *rig) {
	script := fmt.Sprintf("#!/bin/sh\nexec qemu-aarch64 '%s' \"$@\"\n", program(r.t, *arm64).Path)
	emulated := program(r.t, r.path("emulated"))
	testkit.Must(r.t, os.WriteFile(emulated.Path, []byte(script), 0o700))
	r.Nodes[0].Use(emulated)
	writes(r)
	r.put(3)
	r.check = func(cut time.Time) error {
		r.use(r.Program)
		r.Nodes[1+r.passed%2].Use(emulated)
		return r.checkMembers(cut)
	}
}
