package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"go.yaml.in/yaml/v4"
)

// packCollection writes the Ansible collection to the directory dist. Unlike ansible-galaxy collection build, it gives the same bytes on
// every machine, and needs no Ansible. deploy/ansible/tests/check.sh verifies the result with ansible-galaxy.
func packCollection(version, dist string, at time.Time) error {
	const source = "deploy/ansible/"
	a := archive{}
	for _, name := range []string{"README.md", "inventory.example.yml", "meta", "playbooks", "plugins", "roles", "../../LICENSE"} {
		if err := a.add(filepath.Base(name), source+name); err != nil {
			return err
		}
	}
	text, err := os.ReadFile(source + "galaxy.yml")
	if err != nil {
		return err
	}
	info := map[string]any{}
	if err := yaml.Unmarshal(text, &info); err != nil {
		return fmt.Errorf("%sgalaxy.yml: %w", source, err)
	}
	info["version"] = version

	files := []object{describe(".", directory)}
	for _, name := range a.names() {
		files = append(files, describe(name, a[name]))
	}
	if err := a.putJSON("FILES.json", object{"format": 1, "files": files}); err != nil {
		return err
	}
	manifest := object{"format": 1, "collection_info": info, "file_manifest_file": describe("FILES.json", a["FILES.json"])}
	if err := a.putJSON("MANIFEST.json", manifest); err != nil {
		return err
	}
	return a.writeTarGz(filepath.Join(dist, "quorumkv-cluster-"+version+".tar.gz"), at)
}

type object = map[string]any

// describe returns a file's entry in Ansible's manifests.
func describe(name string, f file) object {
	if f.mode.IsDir() {
		return object{"name": strings.TrimSuffix(name, "/"), "ftype": "dir", "chksum_type": nil, "chksum_sha256": nil, "format": 1}
	}
	return object{"name": name, "ftype": "file", "chksum_type": "sha256", "chksum_sha256": checksum(f.data), "format": 1}
}

func (a archive) putJSON(name string, value object) error {
	data, err := json.MarshalIndent(value, "", " ")
	a.put(name, file{mode: 0o644, data: append(data, '\n')})
	return err
}
