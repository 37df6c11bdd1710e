package fulldisk

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"filippo.io/age"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// The backup advances between the manual's two commands. In the other order, the copy names revisions that it lacks.
func TestCopyOfARunningBackup(t *testing.T) {
	//lint:ignore SA1019 existing backups use X25519 keys
	key, err := age.GenerateX25519Identity()
	testkit.Must(t, err)
	commands := strings.Split(testkit.ShellBlocks(t, "../../../docs/backup-restore.md", "Copy a continuous backup")[0], "\n")
	for name, flags := range map[string][]string{"plain": nil, "encrypted": {"--recipient", key.Recipient().String()}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m, root := newMember(t), t.TempDir()
			m.Restart()
			run := []string{"--endpoints", m.ClientURL(), "backup", "run", "--to", root + "/backup", "--history-key-file", root + "/key"}
			cluster.Background(t, cluster.Quorumctl(t), append(run, flags...)).AwaitLine("is up to date", timeout)
			copyTo := func(to, command string) {
				shell(t, root, strings.NewReplacer("/var/lib/quorumkv-backup", "backup", "/mnt/copy", to).Replace(command))
			}
			copyTo("right", commands[0])
			copyTo("wrong", commands[1])
			m.write()
			awaitTwoMarks(t, root+"/backup")
			copyTo("right", commands[1])
			copyTo("wrong", commands[0])
			for dir, damaged := range map[string]bool{"right": false, "wrong": true} {
				r := cluster.Run(t, cluster.Quorumctl(t), []string{"backup", "status", filepath.Join(root, dir)}, timeout)
				advises := strings.Contains(r.Stdout, "copy it again")
				if strings.Contains(r.Stdout, "DAMAGED") != damaged || advises != damaged || (r.Code != 0) != damaged {
					t.Errorf("the copy in the %s order has exit code %d:\n%s%s", dir, r.Code, r.Stdout, r.Stderr)
				}
			}
		})
	}
}

// awaitTwoMarks waits until the file complete has changed twice, because the first change may describe an earlier moment.
func awaitTwoMarks(t *testing.T, backup string) {
	files, err := filepath.Glob(backup + "/*/complete")
	testkit.Must(t, err)
	seen := map[string]bool{}
	for deadline := time.Now().Add(timeout); len(seen) <= 2; time.Sleep(pollInterval) {
		sum, err := checksum(files[0])
		if seen[sum] = true; err != nil || time.Now().After(deadline) {
			t.Fatalf("the backup does not advance: %v", err)
		}
	}
}
