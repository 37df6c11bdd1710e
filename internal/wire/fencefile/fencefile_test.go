package fencefile

import (
	"bytes"
	"fmt"
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/internal/sim/memfs"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/datadir"
)

const cluster = 0xfedcba9876543210

// fixtures are files in format 1, which later releases must read.
var fixtures = map[string]Fence{
	"testdata/active-1": {Clusters: []uint64{11, 12}},
	"testdata/pending-1": {Clusters: []uint64{11, 12}, Pending: &Former{
		ClusterID: 12, LastIndex: 61,
		Self:  apply.Member{ID: 4, Name: "dr1", PeerURLs: []string{"https://10.1.0.1:2380"}, Learner: true},
		Peers: []apply.Member{{ID: 1, Name: "kv1", PeerURLs: []string{"https://10.0.0.1:2380"}}},
	}},
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// withFile returns a directory that has only the file.
func withFile(t *testing.T, content []byte) env.FS {
	files := memfs.New(1, "")
	must(t, env.WriteFile(files, datadir.Supersedes, content))
	return files
}

func fixture(t *testing.T, name string) []byte {
	content, err := os.ReadFile(name)
	must(t, err)
	return content
}

func TestFormat1(t *testing.T) {
	for name, want := range fixtures {
		files := withFile(t, fixture(t, name))
		if got, err := Load(files, cluster); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v, error %v", name, got, err)
		}
		must(t, Write(files, cluster, want))
		if got, err := env.ReadFile(files, datadir.Supersedes, maxBytes); err != nil || !bytes.Equal(got, fixture(t, name)) {
			t.Errorf("%s is written as\n%s\nerror %v", name, got, err)
		}
	}
}

func TestUnreadableFiles(t *testing.T) {
	content := fixture(t, "testdata/active-1")
	for i := range content {
		flipped := bytes.Clone(content)
		flipped[i] ^= 1
		for _, corrupt := range [][]byte{flipped, content[:i]} {
			if got, err := Load(withFile(t, corrupt), cluster); err == nil {
				t.Fatalf("%q is read as %+v", corrupt, got)
			}
		}
	}
	body := []byte(`{"format":2}`)
	if _, err := Load(withFile(t, fmt.Appendf(nil, "%s\n%s", checksum(body), body)), cluster); !strings.Contains(fmt.Sprint(err), "version 2") {
		t.Errorf("a later format: %v", err)
	}
}

func TestIgnoredFiles(t *testing.T) {
	if got, err := Load(withFile(t, fixture(t, "testdata/active-1")), cluster+1); err != nil || got.Clusters != nil {
		t.Errorf("the file of another cluster: %+v, error %v", got, err)
	}
	for name, want := range map[string]int{"testdata/active-1": 2, "testdata/pending-1": 0} {
		files := withFile(t, fixture(t, name))
		must(t, env.WriteFile(files, datadir.Peers, nil))
		if got, err := Load(files, cluster); err != nil || len(got.Clusters) != want || got.Pending != nil {
			t.Errorf("%s after the member has run: %+v, error %v", name, got, err)
		}
	}
}

func TestTheLatestClustersAreKept(t *testing.T) {
	files, all := memfs.New(1, ""), []uint64{1, 2, 3, 4, 5, 6, 7, 8, 9, 10}
	must(t, Write(files, cluster, Fence{Clusters: all}))
	if got, err := Load(files, cluster); err != nil || !reflect.DeepEqual(got.Clusters, all[2:]) {
		t.Errorf("got %v, error %v", got.Clusters, err)
	}
}
