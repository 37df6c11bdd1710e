#!/usr/bin/env bash
# Usage: collection.sh VERSION DIRECTORY
#
# Builds the Ansible collection of deploy/ansible as DIRECTORY/quorumkv-cluster-VERSION.tar.gz. Unlike ansible-galaxy collection build, it
# gives the same bytes on every machine, and needs no Ansible. make ansible-lint verifies the result with ansible-galaxy.
set -euo pipefail
export LC_ALL=C
version=$1 archive=$(realpath "$2")/quorumkv-cluster-$1.tar.gz
source=$(realpath "$(dirname "$0")/../ansible")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"

# The roles have symbolic links to other files of deploy.
cp -r --dereference "$source"/{README.md,inventory.example.yml,meta,playbooks,plugins,roles,../../LICENSE} .
find . -name __pycache__ -prune -exec rm -r {} +

entry() {
  if [ -d "$1" ]; then
    printf '{"name": "%s", "ftype": "dir", "chksum_type": null, "chksum_sha256": null, "format": 1}' "$1"
  else
    printf '{"name": "%s", "ftype": "file", "chksum_type": "sha256", "chksum_sha256": "%.64s", "format": 1}' "$1" "$(sha256sum <"$1")"
  fi
}

files=$(find -- * | sort | while read -r name; do printf ',\n%s' "$(entry "$name")"; done)
echo "{\"format\": 1, \"files\": [$(entry .)$files]}" >FILES.json
info=$(sed -En '/^version:/d; s/^([a-z_]+): (.*)/"\1": \2,/p' "$source/galaxy.yml")
echo "{\"format\": 1, \"collection_info\": {$info \"version\": \"$version\"}, \"file_manifest_file\": $(entry FILES.json)}" >MANIFEST.json
tar --create --sort=name --mtime="@${SOURCE_DATE_EPOCH:-0}" --owner=0 --group=0 --numeric-owner --mode=go+rX,go-w -- * | gzip -9n >"$archive"
