package datadir_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/storage/datadir"
)

// directory creates the named files. A name that ends in a slash is a directory, and "markers" stands for both marker files.
func directory(t *testing.T, names string) env.FS {
	t.Helper()
	root := t.TempDir()
	for name := range strings.FieldsSeq(names) {
		var err error
		switch full := filepath.Join(root, name); {
		case name == "markers":
			err = datadir.WriteMarkers(env.Dir(root))
		case strings.HasSuffix(name, "/"):
			err = os.MkdirAll(full, 0o700)
		default:
			err = errors.Join(os.MkdirAll(filepath.Dir(full), 0o700), os.WriteFile(full, []byte("some content"), 0o600))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	readOnly, err := env.OpenReadOnly(root)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = readOnly.Close() })
	return readOnly.FS
}

const etcdFiles = " member/snap/db member/wal/0-0.wal "

func TestInspect(t *testing.T) {
	for names, want := range map[string]datadir.Layout{
		"":                                 datadir.Empty,
		"tls/key lost+found/ member":       datadir.Empty,
		"member/snap/ member/quorumkv/":    datadir.Empty,
		"member/lost+found/ member/wal/":   datadir.Empty,
		"identity member":                  datadir.Flat,
		"identity member/":                 datadir.Flat,
		"hardstate":                        datadir.Flat,
		"member/quorumkv/identity":         datadir.Nested,
		"markers member/quorumkv/identity": datadir.Nested,
		etcdFiles:                          datadir.EtcdData,
		etcdFiles + "member/quorumkv/":     datadir.EtcdData,
		"member/snap/db wal/0-0.wal":       datadir.EtcdDatabaseOnly,

		etcdFiles + "member/quorumkv.new/offer":                  datadir.EtcdData,
		"markers member/quorumkv.new/offer member/wal/0-0.wal":   datadir.Switching,
		"markers member/quorumkv/identity member/etcd/snap/db":   datadir.Nested,
		"markers member/quorumkv/identity member/quorumkv.new/x": datadir.Nested,
		"identity member member.new/quorumkv/identity":           datadir.Flat,
		"hardstate member member.new/quorumkv/identity":          datadir.Switching,
	} {
		if got, err := datadir.Inspect(directory(t, names)); got != want || err != nil {
			t.Errorf("%s: got layout %d, error %v; want layout %d", names, got, err, want)
		}
	}
}

func TestInspectRefuses(t *testing.T) {
	for names, advice := range map[string]string{
		etcdFiles + "identity":                      "move everything else away",
		"identity markers member/quorumkv/identity": "move everything else away",
		etcdFiles + "member/quorumkv/identity":      "move member/snap and member/wal away",
		etcdFiles + "member.new/quorumkv/identity":  "interrupted --force-new-cluster",
		"member/wal/0-0.wal":                        "not its database",
		"markers":                                   "no data in member/quorumkv",
		"markers member/quorumkv/":                  "no data in member/quorumkv",
	} {
		if _, err := datadir.Inspect(directory(t, names)); !errors.Is(err, datadir.ErrLayout) || !strings.Contains(err.Error(), advice) {
			t.Errorf("%s: got %v, want a refusal with %q", names, err, advice)
		}
	}
}
