package main

import (
	"errors"
	"path"
	"path/filepath"
	"time"
)

// packPrograms writes the archive of a platform to the directory dist. Its files are in one directory, which has the archive's name.
func packPrograms(version, system, cpu, programs, shared, dist string, at time.Time) error {
	a := archive{}
	program, extension, write := "quorumkv", ".tar.gz", a.writeTarGz
	sources := map[string]string{".": programs, "LICENSE": "LICENSE", "CHANGELOG.md": "CHANGELOG.md"} // by their paths in the archive
	if system == "windows" {
		program, extension, write = "quorumctl", ".zip", a.writeZip
		sources["README.md"] = "deploy/package/readme/windows.md"
	} else {
		sources["README.md"] = "deploy/package/readme/unix.md"
		sources["man"] = filepath.Join(shared, "man")
		sources["completion"] = filepath.Join(shared, "completion")
	}
	if system == "linux" {
		services, err1 := filepath.Glob("deploy/quorumkv*.service")
		timers, err2 := filepath.Glob("deploy/quorumkv*.timer")
		if err := errors.Join(err1, err2); err != nil {
			return err
		}
		for _, unit := range append(services, timers...) {
			sources[filepath.Base(unit)] = unit
		}
		sources["config.yaml"] = "deploy/package/config.yaml"
		sources["needrestart.conf"] = "deploy/needrestart/quorumkv.conf"
	}

	top := program + "-" + version + "-" + system + "-" + cpu
	for name, source := range sources {
		if err := a.add(path.Join(top, name), source); err != nil {
			return err
		}
	}
	return write(filepath.Join(dist, top+extension), at)
}
