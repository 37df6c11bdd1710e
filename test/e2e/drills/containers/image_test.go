package containers

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// TestImageDocker runs the image as people type it, with volumes, a directory of the host, and the fewest rights. The next
// container finds the data of the last one.
func TestImageDocker(t *testing.T) {
	project := imageProject(t)
	for name, args := range map[string][]string{
		"plain": {"-v", newVolume(t, project+"-plain") + ":/var/lib/quorumkv"},
		"fewest rights": {"--cap-drop", "ALL", "--security-opt", "no-new-privileges", "--read-only",
			"-v", newVolume(t, project+"-fewest") + ":/var/lib/quorumkv"},
		"directory of the host": {"--user", strconv.Itoa(os.Getuid()), "-e", "ETCD_DATA_DIR=/etcd-data/kv",
			"-v", t.TempDir() + ":/etcd-data"},
		// These two belong to root, as a directory of the host that the engine makes. Volumes can be removed without being root.
		"data in a volume of root":   {"-e", "ETCD_DATA_DIR=/etcd-data/kv", "-v", newVolume(t, project+"-in") + ":/etcd-data"},
		"data is the volume of root": {"-e", "ETCD_DATA_DIR=/etcd-data", "-v", newVolume(t, project+"-is") + ":/etcd-data"},
	} {
		t.Run(name, func(t *testing.T) {
			args := append([]string{"--label", "quorumkv-drill=" + project, "-p", "127.0.0.1::2379"}, args...)
			withImage(t, args, func(c *clientv3.Client) error {
				_, err := c.Put(t.Context(), "greeting", "hello")
				return err
			})
			withImage(t, args, func(c *clientv3.Client) error {
				got, err := c.Get(t.Context(), "greeting")
				if err == nil && got.Count != 1 {
					t.Error("the data is gone with the container")
				}
				return err
			})
		})
	}
}

// The server says what is wrong with a directory that it cannot have.
func TestImageRefusesDocker(t *testing.T) {
	project := imageProject(t)
	used := t.TempDir()
	if err := errors.Join(os.Chmod(used, 0o755), os.WriteFile(filepath.Join(used, "file"), nil, 0o644)); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		args  []string
		owner int
	}{
		"holds files":   {[]string{"-v", used + ":/data"}, os.Getuid()},
		"no volume":     {nil, 0},
		"no capability": {[]string{"--cap-drop", "ALL", "-v", newVolume(t, project+"-refused") + ":/data"}, 0},
	} {
		args := append([]string{"run", "--rm", "--label", "quorumkv-drill=" + project, "-e", "ETCD_DATA_DIR=/data"}, c.args...)
		ctx, cancel := context.WithTimeout(t.Context(), startLimit)
		_, err := docker(ctx, append(args, os.Getenv("QUORUMKV_IMAGE"))...)
		cancel()
		if want := fmt.Sprintf("is owned by user %d, but this process runs as user 65532",
			c.owner); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: error %v, want %q", name, err, want)
		}
	}
}

// imageProject is the label of what a test starts; see docker.sh.
func imageProject(t *testing.T) string {
	t.Helper()
	testkit.SkipIfShort(t, "needs containers")
	project := os.Getenv("QUORUMKV_DRILL_PROJECT")
	if project == "" {
		t.Fatal("the containers are not running; run make suite NAME=drills-docker")
	}
	return project
}

func newVolume(t *testing.T, name string) string {
	t.Helper()
	if _, err := docker(t.Context(), "volume", "create", name); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if _, err := docker(context.Background(), "volume", "rm", name); err != nil {
			t.Error(err)
		}
	})
	return name
}

// withImage starts a container, does something with a client from the host, and removes the container.
func withImage(t *testing.T, args []string, do func(*clientv3.Client) error) {
	t.Helper()
	id, err := dockerOne(t.Context(), append(append([]string{"run", "-d"}, args...), os.Getenv("QUORUMKV_IMAGE"))...)
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if _, err := docker(context.Background(), "rm", "-f", "-v", id); err != nil {
			t.Error(err)
		}
	}()
	endpoint, err := dockerOne(t.Context(), "port", id, "2379/tcp")
	if err != nil {
		t.Fatal(err)
	}
	client, err := cluster.NewClient(endpoint)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), startLimit)
	defer cancel()
	for {
		asking, stop := context.WithTimeout(ctx, 2*time.Second)
		_, err := client.Get(asking, "health")
		stop()
		if err == nil {
			break
		}
		if !pass(ctx, 100*time.Millisecond) {
			t.Fatalf("not reachable from the host: %v", err)
		}
	}
	if err := do(client); err != nil {
		t.Error(err)
	}
}
