package backup

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// catchUp runs a backup until it is up to date, and returns what it has printed.
func (h host) catchUp(to string, flags ...string) string {
	h.t.Helper()
	run := h.start(append([]string{"backup", "run", "--to", to}, flags...)...)
	run.AwaitLine("is up to date", bucketTimeout)
	stop(h.t, run, unix.SIGTERM)
	return strings.Join(run.Lines(), "\n")
}

// TestRestartInABucket continues an encrypted chain, loses the history key, and then wipes the source.
func TestRestartInABucket(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	h, url := s.host(t, s.bucket.Env()), s.bucket.URL("backup")
	put(t, s.cluster, "a", "1")
	h.catchUp(url)
	put(t, s.cluster, "b", "1")
	put(t, s.cluster, "c", "1")
	h.catchUp(url)
	status, code := h.status(url)
	if len(status.Chains) != 1 || code != 0 {
		t.Fatalf("exit code %d: %+v", code, status)
	}
	first := status.Chains[0].Name
	if got, r := h.restore(url+"/"+first, "--revision", "3"); got.Keys != 2 {
		t.Errorf("a revision from between the runs: %+v\n%s", got, r.Stderr)
	}

	key := filepath.Join(t.TempDir(), "history.key")
	expectText(t, h.catchUp(url, "--history-key-file", key, "--keep", "0"), "another history key", "--keep is 0s")
	expectText(t, h.run(0, "backup", "status", url).Stdout, "KEPT: "+first)
	if out := h.run(0, "backup", "status", url+"/"+first).Stdout; strings.Count(out, " to 4 ") != 1 || strings.Contains(out, "LATE") {
		t.Errorf("the status of one chain:\n%s", out)
	}

	s.cluster.Nodes[0].Kill()
	s.cluster.Nodes[0].Wipe()
	s.cluster.StartAll()
	for _, key := range []string{"x", "y", "z", "more"} {
		put(t, s.cluster, key, "1")
	}
	expectText(t, h.catchUp(url, "--history-key-file", key, "--keep", "0"), "lacks history")
	if status, code = h.status(url); len(status.Chains) != 3 || code != 1 {
		t.Errorf("exit code %d: %+v", code, status)
	}
}

// The first revision of a restored cluster has no changes that a restarted backup could compare.
func TestRestartAfterARestore(t *testing.T) {
	t.Parallel()
	original, file := single(t, cluster.QuorumKV(t)), filepath.Join(t.TempDir(), "backup.db")
	for _, key := range []string{"overwritten", "overwritten", "deleted", "other"} {
		put(t, original, key, strings.Repeat("compressible ", 1000))
	}
	ctl(t, original, 0, "del", "deleted")
	ctl(t, original, 0, "snapshot", "save", file)
	recipient, _ := newKey(t)
	for _, env := range [][]string{nil, {"QUORUMCTL_RECIPIENT=" + recipient}} {
		c, _ := restoreAndStart(t, file)
		h, folder := newHost(t, env).near(c), filepath.Join(t.TempDir(), "backups")
		log := h.catchUp(folder) + h.catchUp(folder)
		put(t, c, "other", "written while the backup was stopped")
		log += h.catchUp(folder)
		if status, code := h.status(folder); code != 0 || len(status.Chains) != 1 || status.Chains[0].Last != c.Revision(0) {
			t.Errorf("%v: exit code %d, %+v\n%s", env, code, status, log)
		}
	}
}

func TestTimeOfTheLastWriteRestoresIt(t *testing.T) {
	t.Parallel()
	c, folder := single(t, cluster.QuorumKV(t)), filepath.Join(t.TempDir(), "backups")
	h := newHost(t, nil).near(c)
	h.catchUp(folder)
	put(t, c, "k", "v")
	h.catchUp(folder)
	at := regexp.MustCompile(`\d{4}-\d\d-\d\d [\d:.]+`).FindString(h.run(0, "backup", "status", folder).Stdout)
	if got, r := h.restore(folder, "--time", at); at == "" || got.Chain.LastRevision != c.Revision(0) {
		t.Errorf("--time %q restores %+v\n%s", at, got, r.Stderr)
	}
}

func TestUnreadableChainIsNotCalledCorrupt(t *testing.T) {
	t.Parallel()
	c, folder := single(t, cluster.QuorumKV(t)), filepath.Join(t.TempDir(), "backups")
	h := newHost(t, nil).near(c)
	h.catchUp(folder)
	chains, _ := filepath.Glob(filepath.Join(folder, "2*"))
	must(t, os.Mkdir(filepath.Join(chains[0], "00000002.revs"), 0o700)) // unreadable even for root
	h.run(2, "backup", "status", folder)
	if _, r := h.restore(folder); !strings.Contains(r.Stderr, "cannot be read") || strings.Contains(r.Stderr, " corrupt") {
		t.Error(r.Stderr)
	}
}

// The history key starts from the TLS key. A chain must survive an upgrade, a rollback and a new certificate.
func TestCertificateRotationContinuesTheChain(t *testing.T) {
	t.Parallel()
	old := previousRelease(t)
	c, folder, tls := single(t, cluster.QuorumKV(t)), filepath.Join(t.TempDir(), "backups"), t.TempDir()
	recipient, identity := newKey(t)
	h, current := newHost(t, nil), cluster.Quorumctl(t)
	h.run(0, "cert", "init", "--dir", tls)
	h.run(0, "cert", "client", "first", "--dir", tls)
	h.run(0, "cert", "client", "second", "--dir", tls)
	for i, step := range []struct{ program, cert string }{{old.Quorumctl, "first"}, {current, "first"}, {old.Quorumctl, "first"}, {current, "second"}} {
		put(t, c, "k", "v")
		cert := filepath.Join(tls, "client-"+step.cert)
		run := cluster.Background(t, "env", h.with(step.program, "backup", "run", "--to", folder, "--recipient", recipient,
			"--endpoints", "http://"+c.Nodes[0].ClientAddr, "--cert", cert+".crt", "--key", cert+".key").env)
		run.AwaitLine("is up to date", bucketTimeout)
		stop(t, run, unix.SIGTERM)
		if status, code := h.status(folder, "--identity", identity); code != 0 || len(status.Chains) != 1 {
			t.Fatalf("step %d: exit code %d, %+v\n%v", i, code, status, run.Lines())
		}
	}
}

func TestHistoryKeyFile(t *testing.T) {
	t.Parallel()
	c, folder := single(t, cluster.QuorumKV(t)), filepath.Join(t.TempDir(), "backups")
	recipient, _ := newKey(t)
	h := newHost(t, nil).near(c).with("QUORUMCTL_RECIPIENT=" + recipient)
	short := filepath.Join(t.TempDir(), "short")
	must(t, os.WriteFile(short, []byte("secret\n"), 0o600))
	for file, want := range map[string]string{
		filepath.Join(folder, "key"): "inside the backup directory", short: "fewer than 16",
		filepath.Join(t.TempDir(), "AGE-SECRET-KEY-1QQQQ"): "a secret key in place of a file name",
	} {
		expectText(t, h.run(128, "backup", "run", "--to", folder, "--history-key-file", file).Stderr, want)
	}
	expectText(t, h.with("XDG_STATE_HOME="+short).catchUp(folder), "Warning: no history key: .* --history-key-file")
}

// TestLatestReleaseSharesADirectory lets both programs continue, replace and read each other's plain chain.
func TestLatestReleaseSharesADirectory(t *testing.T) {
	t.Parallel()
	old := previousRelease(t)
	c, folder := single(t, cluster.QuorumKV(t)), filepath.Join(t.TempDir(), "backups")
	var previous *cluster.Command
	for i, program := range []string{cluster.Quorumctl(t), old.Quorumctl, cluster.Quorumctl(t)} {
		put(t, c, strings.Repeat("k", i+1), "v")
		run := cluster.Background(t, program, []string{"--endpoints", c.Endpoints()[0], "backup", "run", "--to", folder})
		run.AwaitLine("is up to date", patience)
		asRoot(t, c, 0, "role add "+strings.Repeat("r", i+1))
		put(t, c, "last", "v")
		if previous != nil {
			previous.AwaitLine("waits as a spare", 2*patience)
			stop(t, previous, unix.SIGTERM)
		}
		previous = run
	}
	awaitComplete(t, folder)
	stop(t, previous, unix.SIGTERM)
	if chains, _ := filepath.Glob(filepath.Join(folder, "2*")); len(chains) != 1 {
		t.Errorf("the chains are %v", chains)
	}
	for _, program := range []string{old.Quorumctl, cluster.Quorumctl(t)} {
		status := cluster.Run(t, program, []string{"backup", "status", folder}, patience)
		restored := cluster.Run(t, program, []string{"snapshot", "restore", folder, "--data-dir", t.TempDir()}, patience)
		expectText(t, status.Stdout+restored.Stdout, "2 to 7 ", "4 keys", "3 roles")
		if status.Code != 0 || restored.Code != 0 || restored.Stderr != "" || strings.Contains(status.Stdout, "INCOMPLETE") {
			t.Errorf("%s:\n%s%s%s", program, status.Stdout, status.Stderr, restored.Stderr)
		}
	}
}

// TestStatusOfOddChains has a chain of a replaced cluster, one without its snapshot, and one from the future.
func TestStatusOfOddChains(t *testing.T) {
	t.Parallel()
	c, folder := single(t, cluster.QuorumKV(t)), filepath.Join(t.TempDir(), "backups")
	h := newHost(t, nil).near(c)
	put(t, c, "k", "v")
	h.catchUp(folder)
	chains, _ := filepath.Glob(filepath.Join(folder, "2*"))
	copyAs := func(name string) string {
		must(t, os.CopyFS(filepath.Join(folder, name), os.DirFS(chains[0])))
		return filepath.Join(folder, name)
	}
	replaced := copyAs("20260101T000000Z-abc")
	must(t, os.WriteFile(filepath.Join(replaced, "complete"), []byte("2 2026-01-01T01:00:00.000Z\n"), 0o600))
	expectText(t, h.run(0, "backup", "status", folder).Stdout, "Cluster abc was replaced by .* NOT backed up", "ends at revision 2",
		`Kept chains take [1-9].*B, .* mkdir -p .* mv `+replaced)

	_, id, _ := strings.Cut(filepath.Base(chains[0]), "-")
	future := copyAs(time.Now().Add(9*time.Hour).UTC().Format("20060102T150405Z-") + id)
	expectText(t, h.run(1, "backup", "status", folder, "--quick").Stdout, "FUTURE: "+filepath.Base(future), "mv "+future)
	expectText(t, h.catchUp(folder), "Warning: .* dated in the future")
	must(t, os.RemoveAll(future))

	must(t, os.Remove(filepath.Join(chains[0], "base.db")))
	expectText(t, h.run(1, "backup", "status", folder, "--quick").Stdout, "DAMAGED: .* base.db is missing", "LATE")
}

func TestClosedOutputAndHangup(t *testing.T) {
	t.Parallel()
	c, folder := single(t, cluster.QuorumKV(t)), filepath.Join(t.TempDir(), "backups")
	reader, writer, err := os.Pipe()
	must(t, err)
	defer writer.Close()
	must(t, reader.Close())
	// Under nohup, the backup would inherit an ignored SIGHUP.
	run := exec.CommandContext(t.Context(), "env", "--default-signal=HUP", cluster.Quorumctl(t), "--endpoints", c.Endpoints()[0],
		"backup", "run", "--to", folder)
	run.Stdout, run.Stderr = writer, writer
	must(t, run.Start())
	awaitComplete(t, folder)
	addRoot(t, c)
	must(t, run.Process.Signal(unix.SIGHUP))
	if err := run.Wait(); err == nil || err.Error() != "signal: hangup" {
		t.Errorf("the backup ended with %v", err)
	}
	restored, _ := restoreAndStart(t, folder)
	expectUsers(t, restored, false, "root")
}
