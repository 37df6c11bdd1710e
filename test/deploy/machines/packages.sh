#!/usr/bin/env bash
# Installs the packages of "make dist" on machines with systemd, and uses, upgrades and removes them: the .deb, and the .rpm where there is
# rpm. The upgrade is from the previous release, or from the commit BEFORE. Then it types the commands of docs/install.md.
# Finally, the .deb and the programs of `go install` each run a cluster and two drills.
set -euo pipefail
cd "$(dirname "$0")/../../.."
cpu=$(go env GOARCH)
deb=$(ls dist/*_"$cpu".deb) || { echo "packages: run make dist first" >&2; exit 1; }
rpm=$(ls dist/*."$(uname -m)".rpm)

. test/deploy/machines/boot.sh

echo "packages of the build before"
before=$work/before
mkdir -p "$before"/{source,programs,shared,packages}
git archive "${BEFORE:-$previous_release}" | tar x -C "$before/source"
tar xz --strip-components 1 -C "$before/shared" -f "$(ls dist/quorumkv-*-linux-"$cpu".tar.gz)" # manual pages and completion, which may be newer
sed 's|/usr/local/bin/||' "$before/source/deploy/quorumkv.service" >"$before/shared/quorumkv.service"
go build -C deploy/package -o "$before/nfpm" github.com/goreleaser/nfpm/v2/cmd/nfpm
(
	cd "$before/source"
	CGO_ENABLED=0 go build -trimpath -buildvcs=false -ldflags "-X main.version=0.0.0-before" -o "$before/programs/" ./cmd/quorumkv ./cmd/quorumctl
	for format in deb rpm; do
		GOARCH=$cpu VERSION=0.0.0-1.before PROGRAMS=$before/programs SHARED=$before/shared \
			"$before/nfpm" package --config deploy/package/nfpm.yaml --packager $format --target "$before/packages/" >/dev/null
	done
)

# try MACHINE INSTALL REMOVE lives with a package.
try() {
	on "$1" "$2 | tee said; grep -q 'systemctl enable --now quorumkv' said
		if systemctl is-active --quiet quorumkv; then exit 1; fi    # nobody has said what cluster it is to be
		systemctl enable --now quorumkv
		quorumctl put greeting hello
		quorumkv --version | grep -F 0.0.0-before
		test \"\$(stat -c %U /var/lib/quorumkv/)\" = quorumkv
		man --path quorumctl-lock >/dev/null
		test -s /usr/share/bash-completion/completions/quorumctl
		systemctl show --property MainPID quorumkv >before"
	echo "$1: an upgrade restarts nothing, and keeps the configuration"
	on "$1" "echo '# mine' >>/etc/quorumkv/config.yaml
		$3 | tee said; grep -q 'systemctl restart quorumkv' said
		systemctl show --property MainPID quorumkv | cmp - before
		systemctl restart quorumkv
		if quorumkv --version | grep -F 0.0.0-before; then exit 1; fi
		quorumctl get greeting | grep -x hello
		tail -n 1 /etc/quorumkv/config.yaml | grep -x '# mine'"
	echo "$1: the backup units are disabled, and work"
	on "$1" "if systemctl is-enabled --quiet quorumkv-backup quorumkv-snapshot.timer; then exit 1; fi
		touch /etc/quorumkv/backup.env
		systemctl start quorumkv-snapshot quorumkv-backup
		quorumctl snapshot status /var/lib/quorumkv-snapshots/*.db
		timeout 60 sh -c 'until quorumctl backup status /var/lib/quorumkv-backup; do sleep 1; done'"
	echo "$1: removed, it leaves the data"
	on "$1" "$4
		if systemctl is-active --quiet quorumkv quorumkv-backup || command -v quorumkv; then exit 1; fi
		ls /var/lib/quorumkv/data/state"
}

boot deb 10.0.0.1
cp "$before"/packages/*.deb "$work/deb/root/root/before.deb"
cp "$deb" "$work/deb/root/root/quorumkv.deb"
try deb "dpkg --install before.deb" "dpkg --install quorumkv.deb" "dpkg --purge quorumkv"

echo "packages: needrestart leaves a member alone after an upgrade, under both unit names"
boot needrestart 10.0.0.6
cp "$deb" dist/quorumkv-etcd_*.deb "$work/needrestart/root/root/"
(cd "$work/needrestart/root/root" && apt-get download -qq needrestart gettext-base lib{intl,proc-processtable,sort-naturally,term-readkey,module-find}-perl)
on needrestart "dpkg --purge --force-depends etcd-client etcd-server >/dev/null 2>&1
	dpkg --install *.deb >/dev/null
	printf '[Service]\nType=notify\nExecStart=/usr/bin/etcd --data-dir /root/etcd --listen-client-urls %s --advertise-client-urls %s %s\n' \
		http://127.0.0.1:3379 http://127.0.0.1:3379 '--listen-peer-urls http://127.0.0.1:3380' >/etc/systemd/system/etcd.service
	systemctl daemon-reload; systemctl start quorumkv etcd
	processes() { systemctl show --value --property MainPID quorumkv etcd | grep .; }
	processes >before
	dpkg --install quorumkv_*.deb >/dev/null
	needrestart -l -r a
	processes | cmp - before

	rm /etc/needrestart/conf.d/quorumkv.conf # without the exception, it restarts both
	needrestart -l -r a
	test -z \"\$(processes | grep -Fxf before)\""

if command -v rpm >/dev/null; then
	boot rpm 10.0.0.2
	cp "$before"/packages/*.rpm "$work/rpm/root/root/before.rpm"
	cp "$rpm" "$work/rpm/root/root/quorumkv.rpm"
	try rpm "rpm --install --nodeps before.rpm" "rpm --upgrade --nodeps quorumkv.rpm" "rpm --erase quorumkv"
else
	echo "packages: there is no rpm here, so that its package was not tried"
fi

echo "packages: the page"
boot page 10.0.0.3
on page "dpkg --purge --force-depends etcd-client etcd-server >/dev/null 2>&1" # inherited from this host; quorumkv-etcd conflicts with them
cp -r bin dist "$work/page/root/root/"
# typed ANCHOR TEXT prints a code block of docs/install.md for a root user who has already built everything.
typed() {
	echo 'sudo() { "$@"; }'
	page "install.md#$1" "$2" | sed "/^make /d; s/amd64/$cpu/"
}
on page "$(typed install-a-deb-or-rpm-package "dpkg --install")
	$(typed install-a-deb-or-rpm-package "put greeting hello")
	quorumctl get greeting | grep -x hello
	$(typed install-the-names-etcd-etcdctl-and-etcdutl "dpkg --install")
	/usr/bin/etcd --version | grep '^quorumkv Version'
	/usr/bin/etcdctl get greeting | grep -x hello
	test /usr/bin/etcdutl -ef /usr/bin/quorumctl
	dpkg --purge quorumkv-etcd
	$(typed reuse-a-single-member-in-a-new-cluster "rm -r")
	systemctl start quorumkv
	test -z \"\$(quorumctl get greeting)\"
	dpkg --purge quorumkv"
on page "$(typed install-from-an-archive "tar -xzf")
	$(typed install-from-an-archive "put greeting hello"); kill %1; wait %1"
on page "$(typed build-from-source "sudo install")
	$(typed build-from-source "put greeting hello"); kill %1; wait %1"

# A drill that only misses a threshold passes here, because the machine may be busy.
cluster_and_drills='mkdir trial; cd trial
	quorumkv cluster >cluster.log 2>&1 &
	timeout 120 sh -c "until quorumctl endpoint health --cluster; do sleep 1; done" >/dev/null 2>&1
	quorumctl put greeting hello
	quorumctl status | grep "All 3 members are reachable"
	kill %1; wait %1
	quorumctl drill failover --local 3 --rounds 2 | grep -E "^(PASSED|MISSED):"
	quorumctl drill split-brain --local 5 --rounds 1 | grep -E "^(PASSED|MISSED):"'

echo "packages: a cluster and drills from the .deb"
boot drills 10.0.0.4
cp "$deb" "$work/drills/root/root/quorumkv.deb"
on drills "dpkg --install quorumkv.deb >/dev/null; quorumkv --version; $cluster_and_drills"

echo "packages: a cluster and drills from go install"
module=$(go list -m) commit=$(git rev-parse HEAD)
boot installed 10.0.0.5
(
	cd "$work" # git fetches the module from this repository
	export GIT_CONFIG_COUNT=1 GIT_CONFIG_KEY_0=url.file://$repository.insteadOf GIT_CONFIG_VALUE_0=https://$module
	GOPRIVATE=$module GOBIN=$work/installed/root/usr/local/bin go install "$module"/cmd/quorum{kv,ctl}"@$commit"
)
on installed "quorumkv --version; $cluster_and_drills"
echo "packages: installed, used, upgraded and removed"
