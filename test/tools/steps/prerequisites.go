package main

import (
	"cmp"
	"fmt"
	"os/exec"
	"slices"
	"strings"
)

// prerequisite is something that a suite needs besides Go, make and bash. Its probes are shell commands, of which either can be empty.
type prerequisite struct {
	installed string // succeeds if the programs are there
	packages  string // Debian's packages of those programs
	usable    string // succeeds if the machine and the user meet the conditions that no package can
}

const isRoot = `[ "$(id -u)" = 0 ]`

var prerequisites = map[string]prerequisite{
	"linux":           {usable: `[ "$(uname -s)" = Linux ]`},
	"root":            {usable: isRoot},
	"history":         {"command -v git", "git", "git cat-file -e 6487ac05"}, // a shallow clone and a source archive lack the previous release
	"namespaces":      {"command -v unshare && command -v mkfs.ext4", "util-linux e2fsprogs", "unshare --net --mount true && [ -w /dev/net/tun ]"},
	"user-namespaces": {"command -v unshare", "util-linux", "unshare --user --map-root-user --net --pid --fork true"},
	// A container has its own cgroup at the mount point. With cgroup v2, CGROUP_EXEC must start the test alone in a delegated cgroup; see
	// test/faults/memorylimit/doc.go.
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
	"ansible":       {installed: "command -v ansible-galaxy", packages: "ansible-core"},
	"cc":            {installed: "command -v ${CC:-cc}", packages: "build-essential"},
	"dnsmasq":       {installed: "command -v dnsmasq", packages: "dnsmasq-base"},
	"java":          {installed: "command -v javac", packages: "default-jdk-headless"},
	"nftables":      {installed: "command -v nft", packages: "nftables"},
	"nodejs":        {installed: "command -v node", packages: "nodejs"},
	"qemu":          {installed: "command -v qemu-aarch64", packages: "qemu-user"},
	"systemd":       {installed: "command -v systemd-analyze", packages: "systemd"},
}

// lookUp returns a prerequisite. A name that the map lacks stands for a program in a package of the same name.
func lookUp(name string) prerequisite {
	return cmp.Or(prerequisites[name], prerequisite{installed: "command -v " + name, packages: name})
}

func succeeds(probe string) bool { return exec.Command("sh", "-c", probe).Run() == nil }

// missing says which of the named prerequisites this machine lacks, and how to get them. It returns "" if the machine has them all.
func missing(names string) string {
	lacking := slices.DeleteFunc(strings.Fields(names), func(name string) bool { return succeeds(lookUp(name).installed) && succeeds(lookUp(name).usable) })
	if len(lacking) == 0 {
		return ""
	}
	return fmt.Sprintf("this machine lacks %s; Debian's packages: %s", strings.Join(lacking, ", "), cmp.Or(missingPackages(names), "none would help"))
}

// missingPackages returns Debian's packages for the programs of the named prerequisites that are not installed.
func missingPackages(names string) (packages string) {
	for name := range strings.FieldsSeq(names) {
		if p := lookUp(name); !succeeds(p.installed) {
			packages += " " + p.packages
		}
	}
	return strings.TrimSpace(packages)
}
