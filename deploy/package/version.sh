#!/usr/bin/env bash
# Usage: version.sh DESCRIPTION COMMIT-TIME
#
# Prints the package version for the output of `git describe --tags --always --dirty`. Package managers sort what follows "-" before the
# release and what follows "+" after it, so commits after a tag go behind "+".
set -euo pipefail
description=${1%-dirty} dirty=
[ "$description" = "$1" ] || dirty=.dirty

release='[0-9]+\.[0-9]+\.[0-9]+.*'
if [[ $description =~ ^v?($release)-([0-9]+)-(g[0-9a-f]+)$ ]]; then
  echo "${BASH_REMATCH[1]}+${BASH_REMATCH[2]}.${BASH_REMATCH[3]}$dirty"
elif [[ $description =~ ^v?($release)$ ]]; then
  echo "${BASH_REMATCH[1]}${dirty:++0$dirty}"
else
  # No release yet. The "g" keeps a hash such as 0123456 from being an invalid number in a semantic version.
  echo "0.0.0-$(TZ=UTC date -d "@$2" +%Y%m%d%H%M%S).g$description$dirty"
fi
