#!/usr/bin/env bash
# Usage: dist.sh [VERSION | --release]
#
# Builds these files in dist/; see docs/releasing.md.
#
#   quorumkv-VERSION-OS-CPU.tar.gz            both programs, a README, manual pages, shell completion, the systemd units, needrestart.conf
#   quorumctl-VERSION-windows-amd64.zip       quorumctl and a README
#   quorumctl-VERSION-windows-amd64.exe       the same program alone
#   .deb and .rpm packages for Linux          quorumkv, and quorumkv-etcd with the links etcd, etcdctl and etcdutl
#   quorumkv-VERSION-linux-CPU-image.tar.gz   container images for docker load
#   quorumkv-cluster-VERSION.tar.gz           the Ansible collection
#   NAME.cdx.json                             the SBOM of a program (CycloneDX)
#   RELEASE_NOTES.md                          with --release: this version's section of CHANGELOG.md
#   SHA256SUMS
#
# PLATFORMS selects the targets, and IMAGES=no leaves the container images out.
#
# This script must work with bash 3.2 and the BSD tools of macOS. Whatever needs a GNU tool or option belongs in the command pack.
set -euo pipefail
cd "$(dirname "$0")/../.."

go=${GO:-go}
platforms=${PLATFORMS:-linux/amd64 linux/arm64 darwin/amd64 darwin/arm64 windows/amd64}
images=${IMAGES:-yes}
[[ $platforms == *linux/* ]] || images=no

fail() {
  echo "dist.sh: $*" >&2
  exit 1
}

# The output must not depend on the directory, the user, the clock, or the tags and untracked files of the checkout.
export CGO_ENABLED=0 GOFLAGS="-trimpath -buildvcs=false ${GOFLAGS:-}" LC_ALL=C TZ=UTC SOURCE_DATE_EPOCH
umask 022
commit=
if [ -e .git ]; then
  commit=$(git rev-parse HEAD)
  SOURCE_DATE_EPOCH=$(git log -1 --format=%ct)
else
  SOURCE_DATE_EPOCH=$(date -r go.mod +%s) # git archive gives every file the time of the commit
fi

notes=
if [ "${1:-}" = --release ]; then
  version=$(deploy/package/version.sh --release)
  [ -z "$commit" ] || [ -z "$(git status --porcelain)" ] || fail "the checkout has uncommitted changes; commit or remove them"
  notes=$(awk -v version="$version" '/^## / { inside = $2 == version } inside' CHANGELOG.md)
  [ -n "$notes" ] || fail "CHANGELOG.md has no section for $version"
else
  version=${1:-$(deploy/package/version.sh)}
  version=${version#v}
fi

if [ "$images" != no ] && ! docker info >/dev/null 2>&1; then
  [ -z "$notes" ] || fail "Docker is not available; start it, or leave the container images out with IMAGES=no"
  echo "skipping the container images: Docker is not available"
  images=no
fi

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
rm -rf dist
mkdir -p dist "$work"/{tools,shared/man,shared/completion}

echo "tools and manual pages"
"$go" build -C deploy/package -o "$work/tools/" tool ./image ./pack
"$go" build -tags man -o "$work/tools/" ./cmd/quorumkv ./cmd/quorumctl
for program in quorumkv quorumctl; do
  "$work/tools/$program" "$work/shared/man"
done
"$work/tools/pack" man "$work/shared/man"
sed 's|/usr/local/bin/||' deploy/quorumkv.service >"$work/shared/quorumkv.service"
for unit in quorumkv-{backup,snapshot}.service; do
  sed 's|/usr/local/bin/|/usr/bin/|' "deploy/$unit" >"$work/shared/$unit"
done

build() { # GOOS GOARCH PROGRAM...
  local to=$work/$1-$2
  mkdir -p "$to"
  GOOS=$1 GOARCH=$2 "$go" build -ldflags "-s -w -X main.version=$version -X main.commit=$commit" -o "$to/" "${@:3}"
}

"$go" build -o "$work/tools/quorumctl" ./cmd/quorumctl
"$work/tools/quorumctl" completion bash >"$work/shared/completion/quorumctl.bash"
"$work/tools/quorumctl" completion fish >"$work/shared/completion/quorumctl.fish"
"$work/tools/quorumctl" completion zsh >"$work/shared/completion/_quorumctl"

for platform in $platforms; do
  os=${platform%/*} cpu=${platform#*/}
  echo "$os $cpu"
  if [ "$os" = windows ]; then
    build windows "$cpu" ./cmd/quorumctl
  else
    build "$os" "$cpu" ./cmd/quorumkv ./cmd/quorumctl
  fi
  "$work/tools/pack" programs "$version" "$os" "$cpu" "$work/$os-$cpu" "$work/shared" dist
  if [ "$os" = windows ]; then
    cp "$work/windows-$cpu/quorumctl.exe" "dist/quorumctl-$version-windows-$cpu.exe"
    continue
  fi

  # The SBOMs describe the first platform.
  for program in quorumkv quorumctl; do
    [ -e "dist/$program.cdx.json" ] || "$work/tools/cyclonedx-gomod" bin -json -noserial -notimestamp -version "v$version" \
      -output "dist/$program.cdx.json" "$work/$os-$cpu/$program"
  done

  [ "$os" = linux ] || continue
  for format in deb rpm; do
    GOARCH=$cpu VERSION=$version PROGRAMS=$work/$os-$cpu SHARED=$work/shared \
      "$work/tools/nfpm" package --config deploy/package/nfpm.yaml --packager $format --target dist/ >/dev/null
  done

  [ "$images" != no ] || continue
  echo "container image $cpu"
  tag=quorumkv:${version//+/-}
  GOOS=linux "$go" build -o "$work/linux-$cpu/permit" ./cmd/quorumctl # it runs in Docker, on the build machine's CPU
  docker build -q --build-arg PERMIT=permit -t "$tag-building" -f deploy/Dockerfile "$work/linux-$cpu" >/dev/null
  docker save "$tag-building" | "$work/tools/image" "$cpu" "$tag" "$SOURCE_DATE_EPOCH" "dist/quorumkv-$version-linux-$cpu-image.tar.gz"
  docker image rm "$tag-building" >/dev/null
done

if [[ $platforms == *linux/* ]]; then
  for format in deb rpm; do
    VERSION=$version "$work/tools/nfpm" package --config deploy/package/nfpm-etcd.yaml --packager $format --target dist/ >/dev/null
  done
fi

"$work/tools/pack" collection "$version" dist

if [ -n "$notes" ]; then
  # The notes are published outside the repository, so their links must be absolute.
  printf '%s\n\n%s\n' "$notes" 'Before you upgrade, read the [upgrade notes](docs/upgrades.md#upgrade-notes).' |
    sed "s|](docs/|](https://github.com/quorumkv/quorumkv/blob/v$version/docs/|g" >dist/RELEASE_NOTES.md
fi
"$work/tools/pack" checksums dist
ls -l dist
