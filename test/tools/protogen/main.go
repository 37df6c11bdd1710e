// Command protogen generates the Go code of the repository's .proto files. It needs no protoc: the compiler is a library, and the go.mod of
// this module pins it and both plugins.
//
//	go run -C test/tools ./protogen           # write the files
//	go run -C test/tools ./protogen -check    # fail if a file is out of date
package main

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"strings"

	"github.com/quorumkv/quorumkv/test/tools/internal/repository"
)

// source is a .proto file of the repository.
type source struct {
	// name is the file's path below root, by which the protobuf runtime knows it.
	root, name string
	// private files are kept out of the global protobuf registry, where etcd's files of the same name may be.
	private bool
}

var sources = []source{
	{root: "server/drillpb", name: "drill.proto"},
	{root: "server", name: "v3electionpb/election.proto", private: true},
	{root: "server", name: "v3lockpb/lock.proto", private: true},
	{root: "transport/peerpb", name: "peer.proto"},
}

func main() {
	log.SetFlags(0)
	repository.Enter()
	check := flag.Bool("check", false, "compare the generated files instead of writing them")
	flag.Parse()
	files, err := generateAll()
	if err == nil && *check {
		err = compare(files)
	} else if err == nil {
		err = write(files)
	}
	if err != nil {
		log.Fatal("protogen: ", err)
	}
}

// generatedFile has a path relative to the working directory.
type generatedFile struct {
	path    string
	content []byte
}

func generateAll() (files []generatedFile, err error) {
	raft, err := goCommand(nil, "list", "-m", "-f", "{{.Dir}}", "go.etcd.io/raft/v3")
	if err != nil {
		return nil, err
	}
	imports := []string{"server/v3lockpb", filepath.Join(strings.TrimSpace(string(raft)), "raftpb")}
	for _, s := range sources {
		generated, err := s.generate(imports)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", filepath.Join(s.root, s.name), err)
		}
		files = append(files, generated...)
	}
	return files, nil
}

func write(files []generatedFile) error {
	for _, f := range files {
		if err := os.WriteFile(f.path, f.content, 0o644); err != nil {
			return err
		}
	}
	return nil
}

func compare(files []generatedFile) error {
	var problems []error
	for _, f := range files {
		if current, err := os.ReadFile(f.path); err != nil || !bytes.Equal(current, f.content) {
			problems = append(problems, fmt.Errorf("%s does not match its .proto file", f.path))
		}
	}
	if len(problems) > 0 {
		return fmt.Errorf("%w\nRun make generate", errors.Join(problems...))
	}
	return nil
}
