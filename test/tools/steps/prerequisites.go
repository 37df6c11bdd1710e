package main

import (
	"os/exec"
	"strings"
)

// prerequisite is something that a suite needs besides Go, make and bash.
type prerequisite struct {
	probe    string // a shell command that succeeds if the machine has it
	packages string // Debian's packages, as far as they provide it
}

func program(name, packages string) prerequisite { return prerequisite{"command -v " + name, packages} }

var prerequisites = map[string]prerequisite{
	"linux":           {`[ "$(uname -s)" = Linux ]`, ""},
	"root":            {`[ "$(id -u)" = 0 ]`, ""},
	"history":         {"git cat-file -e 80772fc", "git"}, // a shallow clone and a source archive lack the earlier releases
	"namespaces":      {"unshare --net --mount true && [ -w /dev/net/tun ] && command -v mkfs.ext4", "util-linux e2fsprogs"},
	"user-namespaces": {"unshare --user --map-root-user --net --pid --fork true", "util-linux"},
	// With cgroup v2, CGROUP_EXEC must start the test alone in a delegated cgroup; see docs/internals/testing.md.
	"cgroups": {`[ -w /sys/fs/cgroup/memory/cgroup.procs ] || { [ -n "$CGROUP_EXEC" ] && $CGROUP_EXEC true; }`, ""},
	"disks": {`[ -w /dev/fuse ] && [ -w /dev/loop-control ] &&
		for fs in ext4 xfs btrfs; do command -v mkfs.$fs && { grep -qw $fs /proc/filesystems || modprobe -n $fs; } || exit; done`, "e2fsprogs xfsprogs btrfs-progs"},
	"docker":        {"timeout 20 docker version", "docker.io"}, // the engine must respond
	"compose":       {"docker compose version || command -v docker-compose", "docker-compose"},
	"nspawn":        {`[ "$(id -u)" = 0 ] && command -v systemd-nspawn && command -v ip`, "systemd-container iproute2"},
	"ssh":           {"command -v sshd && command -v sudo && command -v shutdown", "openssh-server sudo systemd-sysv"},
	"patroni":       {"command -v patroni && /usr/bin/python3 -c 'import etcd' && ls /usr/lib/postgresql/*/bin/postgres", "patroni python3-etcd postgresql"},
	"python3-etcd3": {"/usr/bin/python3 -c 'import etcd3'", "python3-etcd3"},
	"clientv3.4":    {"[ -d /usr/share/gocode/src/go.etcd.io/etcd/clientv3 ]", "golang-etcd-server-dev"},
	"chromium":      {"command -v chromium || command -v chromium-browser || command -v google-chrome", "chromium"},
	"age":           program("age-keygen", "age"),
	"ansible":       program("ansible-galaxy", "ansible-core"),
	"ansible-lint":  program("ansible-lint", "ansible-lint"),
	"cc":            program("${CC:-cc}", "build-essential"),
	"containerd":    program("ctr", "containerd"),
	"curl":          program("curl", "curl"),
	"dpkg":          program("dpkg", "dpkg"),
	"fish":          program("fish", "fish"),
	"git":           program("git", "git"),
	"haproxy":       program("haproxy", "haproxy"),
	"java":          program("javac", "default-jdk-headless"),
	"jq":            program("jq", "jq"),
	"mypy":          program("mypy", "mypy"),
	"nftables":      program("nft", "nftables"),
	"nodejs":        program("node", "nodejs"),
	"openssl":       program("openssl", "openssl"),
	"prometheus":    program("promtool", "prometheus"),
	"python3":       program("python3", "python3"),
	"qemu":          program("qemu-aarch64", "qemu-user"),
	"rpm":           program("rpm", "rpm"),
	"spin":          program("spin", "spin"),
	"systemd":       program("systemd-analyze", "systemd"),
	"zsh":           program("zsh", "zsh"),
}

// missing returns the named prerequisites that this machine lacks.
func missing(names string) (lacking []string) {
	for name := range strings.FieldsSeq(names) {
		if exec.Command("sh", "-c", prerequisites[name].probe).Run() != nil {
			lacking = append(lacking, name)
		}
	}
	return lacking
}

// packagesOf returns Debian's packages for some prerequisites.
func packagesOf(names []string) (packages []string) {
	for _, name := range names {
		packages = append(packages, strings.Fields(prerequisites[name].packages)...)
	}
	return packages
}

// describeMissing says what is missing and how to get it.
func describeMissing(names []string) string {
	text := "this machine lacks " + strings.Join(names, ", ")
	if packages := packagesOf(names); len(packages) > 0 {
		text += "; Debian's packages: " + strings.Join(packages, " ")
	}
	return text
}
