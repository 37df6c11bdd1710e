# Builds the programs and container images of kubeadm.sh into $shared, without a registry. The Kubernetes programs, CoreDNS, Helm and etcd
# are compiled from their Go modules. The CNI plugins and BusyBox come from Debian's packages.

shared=$work/shared
cache=${XDG_CACHE_HOME:-$HOME/.cache}/quorumkv-test # shared with the Go tests
release=$(go -C test/deploy/kubernetes/programs list -m -f '{{.Version}}' k8s.io/kubernetes)
mkdir -p "$cache" "$shared"/{bin,images,debian}

# compile MODULE NAME PACKAGE [FLAG...] builds a program into the cache, with the same lock and flags as cluster.Compiled.
compile() {
	CGO_ENABLED=0 flock "$cache/$2.lock" go -C "test/$1" build -trimpath -o "$cache/$2" "${@:4}" "$3"
}

compile_programs() {
	local name minor version=k8s.io/component-base/version
	minor=$(cut -d . -f 2 <<<"$release")
	for name in kubelet kubeadm kubectl kube-{apiserver,controller-manager,scheduler,proxy}; do
		compile deploy/kubernetes/programs "$name" "k8s.io/kubernetes/cmd/$name" \
			"-ldflags=-s -w -X $version.gitVersion=$release -X $version.gitMajor=1 -X $version.gitMinor=$minor"
	done
	compile deploy/kubernetes coredns ./coredns '-ldflags=-s -w'
	compile deploy/kubernetes pause ./pause '-ldflags=-s -w'
	compile deploy/kubernetes helm helm.sh/helm/v4/cmd/helm '-ldflags=-s -w'
	compile internal/etcd etcd go.etcd.io/etcd/server/v3
	compile internal/etcd etcdctl go.etcd.io/etcd/etcdctl/v3
	cp "$cache"/{kubelet,kubeadm,kubectl,helm} "$shared/bin/"
}

unpack_packages() {
	local package
	(cd "$work" && apt-get -qq -o APT::Sandbox::User=root download containernetworking-plugins busybox-static)
	for package in "$work"/*.deb; do dpkg --extract "$package" "$shared/debian"; done
}

# save_image IMAGE moves an image from Docker to an archive. Its name in Docker has the prefix $net/, so that no existing tag is replaced.
save_image() {
	docker save --output "$shared/images/${1//[\/:]/_}.tar" "$net/$1"
	docker image rm "$net/$1" >/dev/null
}

# program_image IMAGE ENTRYPOINT PROGRAM... builds an image that contains the programs and their shared libraries.
program_image() {
	local root=$work/image
	mkdir -p "$root/usr/local/bin"
	cp "${@:3}" "$root/usr/local/bin/"
	{ ldd "${@:3}" 2>/dev/null || true; } | awk '/\(0x/ && $(NF - 1) ~ /^\// { print $(NF - 1) }' | xargs -r cp --parents -t "$root"
	tar -C "$root" -c . | docker import --change 'ENV PATH=/usr/local/bin' --change "ENTRYPOINT $2" - "$net/$1" >/dev/null
	rm -r "$root"
	save_image "$1"
}

# project_image IMAGE DOCKERFILE [OPTION...] builds one of QuorumKV's images.
project_image() {
	quietly docker build --force-rm --network none --tag "$net/$1" --file "$2" "${@:3}" bin
	save_image "$1"
}

build_images() {
	local image name tools=("$work"/{sh,tar,test,mkdir,mv,sync})
	for image in $("$cache/kubeadm" config images list --kubernetes-version "$release"); do
		name=$(basename "${image%:*}")
		[ "$name" != pause ] || pause=$image
		case $name in
		kube-proxy)
			# Without this file, nft lists protocols as numbers. At its next full sync, kube-proxy would then delete all Services.
			install -D -t "$work/image/etc" /etc/protocols
			program_image "$image" '["kube-proxy"]' "$cache/kube-proxy" "$(command -v nft)"
			;;
		etcd) program_image "$image" '["etcd"]' "$cache/etcd" "$cache/etcdctl"; etcd_image=$image ;;
		*) program_image "$image" "[\"$name\"]" "$cache/$name" ;;
		esac
	done
	for name in "${tools[@]}"; do ln -s "$(find "$shared/debian" -type f -path '*/bin/busybox')" "$name"; done
	program_image docker.io/library/busybox:1 '["sh"]' "${tools[@]}"
	program_image registry.example.com/etcd-with-shell:1 '["etcd"]' "$cache/etcd" "$cache/etcdctl" "${tools[@]}"
	# The names that the manual uses, and a second image for the chart's upgrade.
	project_image registry.example.com/quorumkv/etcd:0.5.0 deploy/kubeadm/Dockerfile
	project_image registry.example.com/quorumkv:1 deploy/Dockerfile
	project_image registry.example.com/quorumkv:2 deploy/Dockerfile --label upgraded=true
}
