#!/usr/bin/python

DOCUMENTATION = """
module: restored_data
short_description: Unpack restored data, or put it in the place of a stopped member's data
description: The old data is moved to a directory beside it. If the data directory is a mount point, that directory is inside it.
author: QuorumKV maintainers
options:
  data_dir: {description: The data directory., type: path, required: true}
  archive: {description: Only unpack this file and delete it., type: path}
  former_dir: {description: The data directory of the member's former configuration., type: path}
  wal_dir: {description: The setting wal-dir., type: str, default: ""}
  observer: {description: Leave the member without data so that it joins., type: bool, default: false}
"""

RETURN = """
moved_to: {description: The directories that have the old data., type: list, returned: always}
"""

import os
import shutil
import subprocess
import tempfile
import time
from typing import List

from ansible.module_utils.basic import AnsibleModule

from ..module_utils.host import ASIDE, PATH, STAGED, data_files, has_data


def call(*argv: str) -> None:
    subprocess.run(argv, env={"PATH": PATH}, check=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)


def is_mount_point(directory: str) -> bool:
    """os.path.ismount misses a bind mount within one file system."""
    return subprocess.run(("mountpoint", "-q", directory), env={"PATH": PATH}, check=False).returncode == 0


def beside(directory: str, suffix: str) -> str:
    """Returns a path on the same file system, so that a rename works."""
    return os.path.join(directory, "data" + suffix) if is_mount_point(directory) else directory + suffix


def move_files(source: str, target: str) -> None:
    for name in data_files(source):
        os.rename(os.path.join(source, name), os.path.join(target, name))


def unpack(archive: str, data_dir: str) -> None:
    staged = beside(data_dir, STAGED)
    if os.path.exists(staged):
        shutil.rmtree(staged)
    os.makedirs(staged, mode=0o700)
    call("tar", "--extract", "--gzip", "--file", archive, "--directory", staged)
    call("chown", "--recursive", "quorumkv:quorumkv", staged)
    call("sync", "--file-system", staged)
    os.remove(archive)


def move_aside(directory: str) -> List[str]:
    if not data_files(directory):
        return []
    parent, prefix = os.path.split(beside(directory, "%s%d." % (ASIDE, time.time())))
    aside = tempfile.mkdtemp(prefix=prefix, dir=parent)
    if is_mount_point(directory):
        move_files(directory, aside)
    else:
        os.rename(directory, aside)
    return [aside]


def move_wal(data_dir: str, wal_dir: str) -> None:
    """A member with wal-dir has a link to a subdirectory there. The old WAL stays in its own subdirectory."""
    wal = os.path.join(data_dir, "wal")
    if not wal_dir or os.path.realpath(wal_dir) in (wal, os.path.join(data_dir, "member/wal")):
        return
    os.makedirs(wal_dir, exist_ok=True)
    target = tempfile.mkdtemp(prefix="quorumkv-", dir=wal_dir)
    call("cp", "--archive", wal + "/.", target)
    call("sync", "--file-system", target)
    shutil.rmtree(wal)
    os.symlink(target, wal)


def replace(data_dir: str, former_dir: str, wal_dir: str, observer: bool) -> List[str]:
    staged = beside(data_dir, STAGED)
    moved_to = move_aside(data_dir) + (move_aside(former_dir) if has_data(former_dir) else [])
    if not observer:
        if is_mount_point(data_dir):
            move_files(staged, data_dir)
            os.rmdir(staged)
        else:
            os.rename(staged, data_dir)
        move_wal(data_dir, wal_dir)
    call("sync", "--file-system", data_dir if os.path.exists(data_dir) else os.path.dirname(data_dir))
    return moved_to


def main() -> None:
    module = AnsibleModule({
        "data_dir": {"type": "path", "required": True},
        "archive": {"type": "path"},
        "former_dir": {"type": "path"},
        "wal_dir": {"default": ""},
        "observer": {"type": "bool", "default": False},
    })
    data_dir, moved_to = os.path.realpath(module.params["data_dir"]), []
    try:
        if module.params["archive"]:
            unpack(module.params["archive"], data_dir)
        else:
            moved_to = replace(data_dir, os.path.realpath(module.params["former_dir"] or data_dir), module.params["wal_dir"],
                               module.params["observer"])
    except (OSError, subprocess.CalledProcessError) as error:
        output = getattr(error, "output", b"").decode(errors="replace")
        module.fail_json(msg="%s %sCorrect the cause, and run the playbook again." % (error, output))
    module.exit_json(changed=True, moved_to=moved_to)


if __name__ == "__main__":
    main()
