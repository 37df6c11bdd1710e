package survival

import (
	"bytes"
	"context"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/e2e/clientretry"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// A record is what an actor has printed.
type record struct {
	events []string
	end    string        // "survived" or an error; empty if the actor still waits
	ended  time.Duration // since the start of the fault
}

// An application is the process that runs some actors.
type application struct {
	*cluster.Command
	actors int
}

// buildApplications returns the program for each version.
func buildApplications(t *testing.T) map[string]string {
	source, err := os.ReadFile("../../e2e/clientretry/client/application/main.go")
	testkit.Must(t, err)
	dir := t.TempDir()
	testkit.Must(t, os.WriteFile(filepath.Join(dir, "main.go"), bytes.ReplaceAll(source, []byte("client/v3"), []byte("clientv3")), 0o600))
	build := exec.Command("go", "build", "-o", "application", "main.go")
	build.Dir, build.Env = dir, append(os.Environ(), "GO111MODULE=off", "GOPATH=/usr/share/gocode")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("build with clientv3 3.4, which needs the package golang-etcd-server-dev: %v\n%s", err, out)
	}
	programs := map[string]string{versions[0]: filepath.Join(dir, "application")}
	for _, version := range versions[1:] {
		programs[version] = clientretry.Application(t, version)
	}
	return programs
}

// startActors starts either the actors that wait for a lock or an election, or the others. It returns when all their watches exist.
func (tr *trial) startActors(programs map[string]string, waiting bool) {
	tr.catchUp()
	byVersion := map[string][]actor{}
	for _, a := range tr.Actors {
		if a.waits() != waiting {
			continue
		}
		for i := range members {
			if i == 0 || !a.has("one-endpoint") {
				a.Endpoints = append(a.Endpoints, tr.bed.Members[(a.member+i)%members].ClientURL())
			}
		}
		if a.Revision = tr.revision + 1; tr.Passwords {
			a.User, a.Password = user, password
		}
		if tr.watchers[a.member]++; a.has("shared") {
			tr.watchers[a.member]++
		}
		byVersion[a.version] = append(byVersion[a.version], a)
	}
	for version, actors := range byVersion {
		encoded, err := json.Marshal(actors)
		testkit.Must(tr.t, err)
		tr.apps = append(tr.apps, application{cluster.Background(tr.t, programs[version], []string{string(encoded)}), len(actors)})
	}
	for i, m := range tr.bed.Members {
		m.AwaitMetric(watchersMetric, func(watchers float64) bool { return watchers == tr.watchers[i] })
	}
}

func (tr *trial) signal(s unix.Signal) {
	for _, app := range tr.apps {
		app.Signal(s)
	}
}

// awaitActors returns the records by name, once all actors have ended or recoveryLimit has passed.
func (tr *trial) awaitActors(began time.Time) map[string]record {
	ctx, cancel := context.WithTimeout(tr.t.Context(), recoveryLimit)
	defer cancel()
	seen := map[string]record{}
	for _, app := range tr.apps {
		if !app.Prints(ctx, " end: ", app.actors) && !app.Running() {
			tr.t.Fatalf("an application has exited:\n%s", strings.Join(app.Lines(), "\n"))
		}
		for _, line := range app.Lines() {
			fields := strings.SplitN(line, " ", 4)
			if fields[0] != "actor" {
				continue
			}
			r := seen[fields[1]]
			if end, ok := strings.CutPrefix(fields[3], "end: "); ok {
				at, err := strconv.ParseInt(fields[2], 10, 64)
				testkit.Must(tr.t, err)
				r.end, r.ended = end, time.UnixMilli(at).Sub(began).Round(time.Millisecond)
			} else {
				r.events = append(r.events, fields[3])
			}
			seen[fields[1]] = r
		}
	}
	return seen
}
