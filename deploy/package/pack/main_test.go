package main

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

var commitTime = time.Unix(1800000000, 0)

func TestProgramArchives(t *testing.T) {
	enterRepository(t)
	common := []string{"drwxr-xr-x ", "-rw-r--r-- CHANGELOG.md", "-rw-r--r-- LICENSE", "-rw-r--r-- README.md"}
	unix := slices.Concat(common, []string{
		"-rwxr-xr-x quorumctl", "-rwxr-xr-x quorumkv",
		"drwxr-xr-x completion/", "-rw-r--r-- completion/_quorumctl", "drwxr-xr-x man/", "-rw-r--r-- man/quorumkv.1.gz",
	})
	linux := slices.Concat(unix, []string{
		"-rw-r--r-- config.yaml", "-rw-r--r-- needrestart.conf", "-rw-r--r-- quorumkv.service", "-rw-r--r-- quorumkv-backup.service",
		"-rw-r--r-- quorumkv-snapshot.service", "-rw-r--r-- quorumkv-snapshot.timer",
	})
	windows := slices.Concat(common, []string{"-rwxr-xr-x quorumctl.exe"})
	for _, c := range []struct {
		system, cpu, top, extension string
		programs, want              []string
		command                     string // in the README
	}{
		{"linux", "arm64", "quorumkv-1.2.3+4-linux-arm64", ".tar.gz", []string{"quorumkv", "quorumctl"}, linux, "./quorumkv cluster"},
		{"darwin", "amd64", "quorumkv-1.2.3+4-darwin-amd64", ".tar.gz", []string{"quorumkv", "quorumctl"}, unix, "./quorumkv cluster"},
		{"windows", "amd64", "quorumctl-1.2.3+4-windows-amd64", ".zip", []string{"quorumctl.exe"}, windows, `.\quorumctl.exe`},
	} {
		t.Run(c.system, func(t *testing.T) {
			build := func(umask fs.FileMode, modified time.Time) []byte {
				dir := t.TempDir()
				create := func(name string, mode fs.FileMode) {
					name = filepath.Join(dir, name)
					writeFile(t, name, filepath.Base(name))
					check(t, errors.Join(os.Chmod(name, mode&^umask), os.Chtimes(name, modified, modified)))
				}
				for _, program := range c.programs {
					create("programs/"+program, 0o777)
				}
				create("shared/man/quorumkv.1.gz", 0o666)
				create("shared/completion/_quorumctl", 0o666)
				check(t, run([]string{"programs", "1.2.3+4", c.system, c.cpu, dir + "/programs", dir + "/shared", dir}))
				return readFile(t, filepath.Join(dir, c.top+c.extension))
			}
			packed := build(0o077, time.Unix(1e9, 0))
			if !bytes.Equal(packed, build(0o002, time.Unix(2e9, 0))) {
				t.Error("two builds differ")
			}
			read := readTarGz
			if c.extension == ".zip" {
				read = readZip
			}
			files := read(t, packed)
			var got []string
			for name, f := range files {
				got = append(got, f.mode.String()+" "+strings.TrimPrefix(name, c.top+"/"))
			}
			slices.Sort(got)
			if slices.Sort(c.want); !slices.Equal(got, c.want) {
				t.Errorf("got  %q\nwant %q", got, c.want)
			}
			if got := string(files[c.top+"/"+c.programs[0]].data); got != c.programs[0] {
				t.Errorf("%s contains %q", c.programs[0], got)
			}
			readme := string(files[c.top+"/README.md"].data)
			if !strings.Contains(readme, c.command) {
				t.Errorf("the README lacks %s", c.command)
			}
			if strings.Count(readme, "](") != strings.Count(readme, "](https://") {
				t.Error("the README has a relative link, which does not work outside the repository")
			}
		})
	}
}

func TestMissingSourceWritesNoArchive(t *testing.T) {
	enterRepository(t)
	dist := t.TempDir()
	if err := run([]string{"programs", "1.2.3", "linux", "amd64", t.TempDir(), t.TempDir(), dist}); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("without manual pages: %v", err)
	}
	if written, _ := os.ReadDir(dist); len(written) != 0 {
		t.Errorf("wrote %v", written)
	}
}

func TestCollection(t *testing.T) {
	enterRepository(t)
	build := func() []byte {
		dist := t.TempDir()
		check(t, run([]string{"collection", "1.2.3", dist}))
		return readFile(t, filepath.Join(dist, "quorumkv-cluster-1.2.3.tar.gz"))
	}
	packed := build()
	if !bytes.Equal(packed, build()) {
		t.Error("two builds differ")
	}
	files := readTarGz(t, packed)
	if linked := files["roles/haproxy/files/haproxy.cfg"]; !bytes.Equal(linked.data, readFile(t, "deploy/haproxy/haproxy.cfg")) {
		t.Error("a symbolic link was not replaced with its target")
	}

	type entry struct {
		Name, Ftype string
		Checksum    string `json:"chksum_sha256"`
	}
	var manifest struct {
		Info  struct{ Namespace, Name, Version string } `json:"collection_info"`
		Files entry                                     `json:"file_manifest_file"`
	}
	var list struct{ Files []entry }
	check(t, errors.Join(json.Unmarshal(files["MANIFEST.json"].data, &manifest), json.Unmarshal(files["FILES.json"].data, &list)))
	if info := manifest.Info; info.Namespace != "quorumkv" || info.Name != "cluster" || info.Version != "1.2.3" {
		t.Errorf("the manifest describes %+v", info)
	}
	delete(files, "MANIFEST.json")
	files["./"] = directory
	for _, e := range append(list.Files, manifest.Files) {
		if e.Ftype == "dir" {
			e.Name += "/"
		}
		if f, ok := files[e.Name]; !ok || e.Ftype != "dir" && e.Checksum != checksum(f.data) {
			t.Errorf("%s is missing, or has another checksum", e.Name)
		}
		delete(files, e.Name)
	}
	if len(files) != 0 {
		t.Errorf("the manifests lack %q", files.names())
	}
}

func TestCachesAreLeftOut(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"filter/plan.py", "filter/__pycache__/plan.pyc", ".DS_Store"} {
		writeFile(t, filepath.Join(dir, name), "")
	}
	a := archive{}
	check(t, a.add("plugins", dir))
	if want := []string{"plugins/", "plugins/filter/", "plugins/filter/plan.py"}; !slices.Equal(a.names(), want) {
		t.Errorf("got %q, want %q", a.names(), want)
	}
}

func TestManualPages(t *testing.T) {
	enterRepository(t)
	dir := t.TempDir()
	page := filepath.Join(dir, "quorumkv.1")
	writeFile(t, page, "text")
	check(t, run([]string{"man", dir}))
	if text := gunzip(t, readFile(t, page+".gz")); string(text) != "text" {
		t.Errorf("the man page contains %q", text)
	}
	if _, err := os.Stat(page); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the uncompressed page remains: %v", err)
	}
	for _, name := range []string{dir, page + ".gz"} {
		info, err := os.Stat(name)
		check(t, err)
		if !info.ModTime().Equal(commitTime) {
			t.Errorf("%s has the time %v", name, info.ModTime())
		}
	}
}

func TestChecksums(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{"a.deb": "abc", "B.md": "", "SHA256SUMS": "old", ".DS_Store": ""} {
		writeFile(t, filepath.Join(dir, name), text)
	}
	check(t, run([]string{"checksums", dir}))
	const want = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855  B.md\n" +
		"ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad  a.deb\n"
	if got := string(readFile(t, filepath.Join(dir, "SHA256SUMS"))); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}

// enterRepository sets the working directory and the environment as dist.sh does.
func enterRepository(t *testing.T) {
	t.Chdir("../../..")
	t.Setenv("SOURCE_DATE_EPOCH", "1800000000")
}

// readTarGz returns the files of an archive, and checks their owners and times.
func readTarGz(t *testing.T, packed []byte) archive {
	files := archive{}
	r := tar.NewReader(bytes.NewReader(gunzip(t, packed)))
	for {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return files
		}
		check(t, err)
		if h.Uid != 0 || h.Gid != 0 || h.Uname != "" || h.Gname != "" || !h.ModTime.Equal(commitTime) {
			t.Errorf("wrong owner or time: %+v", h)
		}
		data, err := io.ReadAll(r)
		check(t, err)
		files[h.Name] = file{h.FileInfo().Mode(), data}
	}
}

// readZip returns the files of an archive, and checks their times.
func readZip(t *testing.T, packed []byte) archive {
	files := archive{}
	r, err := zip.NewReader(bytes.NewReader(packed), int64(len(packed)))
	check(t, err)
	for _, f := range r.File {
		if !f.Modified.Equal(commitTime) {
			t.Errorf("%s has the time %v", f.Name, f.Modified)
		}
		content, err := f.Open()
		check(t, err)
		data, err := io.ReadAll(content)
		check(t, err)
		files[f.Name] = file{f.Mode(), data}
	}
	return files
}

func gunzip(t *testing.T, packed []byte) []byte {
	r, err := gzip.NewReader(bytes.NewReader(packed))
	check(t, err)
	if r.Name != "" || !r.ModTime.IsZero() {
		t.Errorf("the gzip header is not reproducible: %+v", r.Header)
	}
	data, err := io.ReadAll(r)
	check(t, err)
	return data
}

func readFile(t *testing.T, name string) []byte {
	t.Helper()
	data, err := os.ReadFile(name)
	check(t, err)
	return data
}

func writeFile(t *testing.T, name, text string) {
	t.Helper()
	check(t, os.MkdirAll(filepath.Dir(name), 0o700))
	check(t, os.WriteFile(name, []byte(text), 0o600))
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
