#!/usr/bin/env bash
# Builds the collection, installs it outside the checkout, lints that copy, checks the types, and runs the unit tests.
# test/deploy/machines/ansible.sh runs the playbooks.
set -euo pipefail
cd "$(dirname "$0")/.."

if ! lint=$(command -v ansible-lint) || ! command -v mypy >/dev/null; then
	echo "ansible-lint: this check needs ansible-lint and mypy" >&2
	exit 1
fi
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
# XDG_CACHE_HOME would move Go's build cache, so this comes first.
"${GO:-go}" build -C ../package -o "$work/pack" ./pack
PATH=$(dirname "$lint"):$PATH # ansible-lint rejects another installation's Ansible
export LC_ALL=C.UTF-8 ANSIBLE_HOME=$work ANSIBLE_COLLECTIONS_PATH=$work/collections XDG_CACHE_HOME=$work/cache

python3 -B -m unittest tests/test_*.py
# Ansible has no type information.
mypy --strict --ignore-missing-imports --allow-subclassing-any --explicit-package-bases --cache-dir=/dev/null plugins
(cd ../.. && "$work/pack" collection "$(deploy/package/version.sh)" "$work")
ansible-galaxy collection install "$work"/*.tar.gz
ansible-galaxy collection verify --offline quorumkv.cluster
cp -r "$work/collections/ansible_collections/quorumkv/cluster" "$work/copy"
cp .ansible-lint "$work/copy"
cd "$work/copy"
ansible-lint --nocolor --strict playbooks/*.yml playbooks/shared/*.yml roles/* meta/runtime.yml inventory.example.yml
