#!/usr/bin/env bash
# Usage: version.sh [--release]
#
# Prints the package version. With --release, and outside a git checkout, that is the version defined in internal/cli/buildinfo.
# Otherwise the commit's time and hash follow after "+", so that package managers sort development builds by age, after the last release.
set -euo pipefail
cd "$(dirname "$0")/../.."

version=$(sed -n 's/^const Release = "\(.*\)"$/\1/p' internal/cli/buildinfo/buildinfo.go)
[ -n "$version" ] || { echo "version.sh: internal/cli/buildinfo/buildinfo.go does not define Release" >&2; exit 1; }

if [ "${1:-}" != --release ] && [ -e .git ]; then
  version+=+$(TZ=UTC git log -1 --abbrev=8 --format=%cd.g%h --date=format-local:%Y%m%d%H%M%S)
  [ -z "$(git status --porcelain --untracked-files=no)" ] || version+=.dirty
fi
echo "$version"
