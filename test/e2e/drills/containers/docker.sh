#!/usr/bin/env bash
# Runs the tests of this package: brings up deploy/docker-compose.yml with bin/'s programs,
# under names and ports of its own, and takes everything down again, whatever happens.
set -euo pipefail
cd "$(dirname "$0")/../../../.."

compose=(docker compose)
docker compose version >/dev/null 2>&1 || compose=(docker-compose)

export QUORUMKV_DRILL_PROJECT=quorumkv-drill-$$
export QUORUMKV_IMAGE=$QUORUMKV_DRILL_PROJECT
export QUORUMKV_PORT_1='' QUORUMKV_PORT_2='' QUORUMKV_PORT_3='' # any free ones
compose+=(--project-name "$QUORUMKV_DRILL_PROJECT" --file deploy/docker-compose.yml)

finish() {
	status=$?
	trap '' INT TERM HUP # a second Ctrl-C would leave the half of it
	if [ $status -ne 0 ] && [ $status -lt 128 ]; then
		"${compose[@]}" logs --tail=40 || true
	fi
	docker ps --quiet --filter "label=quorumkv-drill=$QUORUMKV_DRILL_PROJECT" | xargs -r docker rm --force >/dev/null || true
	"${compose[@]}" down --volumes --timeout 2 || true
	docker image rm "$QUORUMKV_IMAGE" >/dev/null 2>&1 || true
	exit $status
}
trap finish EXIT
trap 'exit 130' INT
trap 'exit 143' TERM HUP

docker build --quiet --tag "$QUORUMKV_IMAGE" --file deploy/Dockerfile bin
"${compose[@]}" up --detach
"${GO:-go}" test -C test -count=1 -timeout 5m -v ./e2e/drills/containers
