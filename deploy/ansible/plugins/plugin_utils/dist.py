"""Finds the files of make dist."""

from pathlib import Path
from typing import Union

from ansible.errors import AnsibleError


def find(dist: Union[str, Path], pattern: str, alternative: str) -> Path:
    found = sorted(Path(dist).glob(pattern))
    if len(found) != 1:
        raise AnsibleError(f"{dist} must have exactly one file {pattern}, but has {len(found)}. "
                           f"Set quorumkv_dist to the directory that `make dist` wrote, or set {alternative}.")
    return found[0]


def package_file(given: str, dist: str, pattern: str) -> str:
    return str(Path(given).expanduser().absolute() if given else find(dist, pattern, "quorumkv_package"))
