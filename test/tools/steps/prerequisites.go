package main

import (
	"os/exec"
	"strings"
)

// prerequisite is something that a suite needs besides Go, make and bash. Its probes are shell commands, of which either can be empty.
type prerequisite struct {
	installed string // succeeds if the programs are there
	packages  string // Debian's packages of those programs
	usable    string // succeeds if the machine and the user meet the conditions that no package can
}

func program(name, packages string) prerequisite {
	return prerequisite{installed: "command -v " + name, packages: packages}
}

const isRoot = `[ "$(id -u)" = 0 ]`

var prerequisites = map[string]prerequisite{
	"linux":           {usable: `[ "$(uname -s)" = Linux ]`},
	"root":            {usable: isRoot},
	"history":         {"command -v git", "git", "git cat-file -e 80772fc"}, // a shallow clone and a source archive lack the earlier releases
	"namespaces":      {"command -v unshare && command -v mkfs.ext4", "util-linux e2fsprogs", "unshare --net --mount true && [ -w /dev/net/tun ]"},
	"user-namespaces": {"command -v unshare", "util-linux", "unshare --user --map-root-user --net --pid --fork true"},
	// A container has its own cgroup at the mount point. With cgroup v2, CGROUP_EXEC must start the test alone in a delegated cgroup; see
	// docs/internals/testing.md.
	"cgroups": {usable: `v1=/sys/fs/cgroup/memory; own=$v1$(sed -n 's/^[0-9]*:memory://p' /proc/self/cgroup)
		[ -w "$own/cgroup.procs" ] || [ -w $v1/cgroup.procs ] || { [ -n "$CGROUP_EXEC" ] && $CGROUP_EXEC true; }`},
	"disks": {"command -v mkfs.ext4 && command -v mkfs.xfs && command -v mkfs.btrfs", "e2fsprogs xfsprogs btrfs-progs",
		`[ -w /dev/fuse ] && [ -w /dev/loop-control ] && for fs in ext4 xfs btrfs; do grep -qw $fs /proc/filesystems || modprobe -n $fs || exit; done`},
	"docker":        {"command -v docker", "docker.io", "timeout 20 docker version"},
	"compose":       {installed: "docker compose version || command -v docker-compose", packages: "docker-compose"},
	"nspawn":        {"command -v systemd-nspawn && command -v ip", "systemd-container iproute2", isRoot},
	"ssh":           {installed: "command -v sshd && command -v sudo && command -v shutdown", packages: "openssh-server sudo systemd-sysv"},
	"patroni":       {installed: "command -v patroni && /usr/bin/python3 -c 'import etcd' && ls /usr/lib/postgresql/*/bin/postgres", packages: "patroni python3-etcd postgresql"},
	"python3-etcd3": {installed: "/usr/bin/python3 -c 'import etcd3'", packages: "python3-etcd3"},
	"clientv3.4":    {installed: "[ -d /usr/share/gocode/src/go.etcd.io/etcd/clientv3 ]", packages: "golang-etcd-server-dev"},
	"chromium":      {installed: "command -v chromium || command -v chromium-browser || command -v google-chrome", packages: "chromium"},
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

func succeeds(probe string) bool { return exec.Command("sh", "-c", probe).Run() == nil }

// missing returns the named prerequisites that this machine lacks.
func missing(names string) (lacking []string) {
	for name := range strings.FieldsSeq(names) {
		if p := prerequisites[name]; !succeeds(p.installed) || !succeeds(p.usable) {
			lacking = append(lacking, name)
		}
	}
	return lacking
}

// missingPackages returns Debian's packages for the programs of some prerequisites that are not installed.
func missingPackages(names []string) (packages []string) {
	for _, name := range names {
		if p := prerequisites[name]; !succeeds(p.installed) {
			packages = append(packages, strings.Fields(p.packages)...)
		}
	}
	return packages
}

// describeMissing says what is missing and how to get it.
func describeMissing(names []string) string {
	text := "this machine lacks " + strings.Join(names, ", ")
	if packages := missingPackages(names); len(packages) > 0 {
		text += "; Debian's packages: " + strings.Join(packages, " ")
	}
	return text
}
