#!/usr/bin/env bash
# Makes in dist/ what people install:
#
#   quorumkv-VERSION-OS-CPU.tar.gz     both programs, manual pages, completion, the unit for systemd
#   quorumctl-VERSION-windows-amd64.exe
#   .deb and .rpm for Linux
#   quorumkv-VERSION-linux-CPU-image.tar.gz     container images for docker load, where a Docker engine runs
#   NAME.cdx.json                      a program's modules and their versions (CycloneDX)
#   SHA256SUMS
set -euo pipefail
cd "$(dirname "$0")/../.."

go=${GO:-go}
export CGO_ENABLED=0 SOURCE_DATE_EPOCH
SOURCE_DATE_EPOCH=$(git log -1 --format=%ct)

version=$(deploy/package/version.sh "$1" "$SOURCE_DATE_EPOCH")

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
rm -rf dist
mkdir -p dist "$work"/{tools,shared/man,shared/completion}

echo "tools and manual pages"
(cd deploy/package && "$go" build -o "$work/tools/" tool && "$go" build -o "$work/tools/" ./image)
"$go" build -tags man -o "$work/tools/" ./cmd/quorumkv ./cmd/quorumctl
for program in quorumkv quorumctl; do
  "$work/tools/$program" "$work/shared/man"
done
gzip -9n "$work"/shared/man/*
sed 's|/usr/local/bin/||' deploy/quorumkv.service >"$work/shared/quorumkv.service"

build() { # GOOS GOARCH PROGRAM...
  local to=$work/$1-$2
  mkdir -p "$to"
  GOOS=$1 GOARCH=$2 "$go" build -ldflags "-s -w -X main.version=$version" -o "$to/" "${@:3}"
}

"$go" build -o "$work/tools/quorumctl" ./cmd/quorumctl
"$work/tools/quorumctl" completion bash >"$work/shared/completion/quorumctl.bash"
"$work/tools/quorumctl" completion fish >"$work/shared/completion/quorumctl.fish"
"$work/tools/quorumctl" completion zsh >"$work/shared/completion/_quorumctl"

for os in linux darwin; do
  for cpu in amd64 arm64; do
    echo "$os $cpu"
    build $os $cpu ./cmd/quorumkv ./cmd/quorumctl
    name=quorumkv-$version-$os-$cpu
    mkdir "$work/$name"
    cp -r "$work/$os-$cpu"/* "$work"/shared/{man,completion} LICENSE CHANGELOG.md "$work/$name/"
    if [ $os = linux ]; then
      cp deploy/quorumkv.service deploy/package/config.yaml "$work/$name/"
    fi
    tar --create --directory "$work" --sort=name --mtime="@$SOURCE_DATE_EPOCH" --owner=0 --group=0 --numeric-owner --mode=go+rX,go-w "$name" |
      gzip -9n >"dist/$name.tar.gz"
    if [ $os = linux ]; then
      for format in deb rpm; do
        GOARCH=$cpu VERSION=$version PROGRAMS=$work/$os-$cpu SHARED=$work/shared \
          "$work/tools/nfpm" package --config deploy/package/nfpm.yaml --packager $format --target dist/ >/dev/null
      done
    fi
  done
done

echo "windows amd64"
build windows amd64 ./cmd/quorumctl
cp "$work/windows-amd64/quorumctl.exe" "dist/quorumctl-$version-windows-amd64.exe"

if docker info >/dev/null 2>&1; then
  tag=quorumkv:${version//+/-}
  for cpu in amd64 arm64; do
    echo "container image $cpu"
    cp "$work/tools/quorumctl" "$work/linux-$cpu/permit"
    docker build -q --build-arg PERMIT=permit -t "$tag-building" -f deploy/Dockerfile "$work/linux-$cpu" >/dev/null
    docker save "$tag-building" | "$work/tools/image" $cpu "$tag" "dist/quorumkv-$version-linux-$cpu-image.tar.gz"
    docker image rm "$tag-building" >/dev/null
  done
else
  echo "no container images: no Docker engine answers here"
fi

for program in quorumkv quorumctl; do
  "$work/tools/cyclonedx-gomod" bin -json -noserial -output "dist/$program.cdx.json" "$work/linux-amd64/$program"
done
(cd dist && sha256sum -- * >"$work/sums" && mv "$work/sums" SHA256SUMS)
ls -l dist
