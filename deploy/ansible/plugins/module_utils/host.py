"""Reads the state of the package, the service and the data directory on a host."""

import os
import re
import subprocess
import time
from typing import Dict, List, Tuple  # hosts may have a Python before 3.9

PROGRAM = "/usr/bin/quorumkv"
CONFIG = "/etc/quorumkv/config.yaml"
STATE_DIR = "/var/lib/quorumkv"
DEFAULT_DATA_DIR = STATE_DIR + "/data"
STAGED, ASIDE = ".restored", ".old."  # the suffixes of a restore's new and old data
PATH = "/usr/sbin:/usr/bin:/sbin:/bin"


def run(*argv: str, **environment: str) -> Tuple[int, str]:
    """Returns the exit code and the output of a command, which may take two minutes."""
    done = subprocess.run(("timeout", "--verbose", "--kill-after=5", "120") + argv, env=dict(environment, PATH=PATH), cwd="/", check=False,
                          stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    return done.returncode, done.stdout.decode(errors="replace")


def read(path: str) -> str:
    """Returns the text of a file, which is empty if the file does not exist."""
    try:
        with open(path, encoding="utf-8", errors="replace") as file:
            return file.read()
    except FileNotFoundError:
        return ""


def unit_properties(name: str) -> Dict[str, str]:
    code, output = run("systemctl", "show", "--property=LoadState,ActiveState,UnitFileState,MainPID,ExecMainStartTimestampMonotonic", name)
    if code != 0:
        raise RuntimeError("this host needs systemd: " + output)
    return dict(re.findall(r"(?m)^(\w+)=(.*)", output))


def start_time(unit: Dict[str, str]) -> float:
    """Returns when the unit's process started, in seconds since the epoch."""
    return time.time() - time.monotonic() + int(unit["ExecMainStartTimestampMonotonic"]) / 1e6


def has_data(directory: str) -> bool:
    return any(os.path.exists(os.path.join(directory, name)) for name in ("identity", "member/quorumkv"))


def data_files(directory: str) -> List[str]:
    """Returns the names in a data directory, without those that only a mount point has."""
    names = os.listdir(directory) if os.path.isdir(directory) else []
    return sorted(name for name in names if not name.startswith(("lost+found", "data" + STAGED, "data" + ASIDE)))


class DryRun:
    """The result of quorumkv --dry-run, as the service's user. The IDs are empty unless a start would restart a member."""

    def __init__(self, program: str, config: str) -> None:
        self.code, self.output = run("runuser", "-u", "quorumkv", "--", program, "--dry-run", "--config-file", config,
                                     QUORUMKV_DEFAULT_DATA_DIR=DEFAULT_DATA_DIR)
        ids = re.search(r"(?m)^A start would: +restart member (\w+) of cluster (\w+)", self.output)
        self.member_id, self.cluster_id = (ids.group(1), ids.group(2).zfill(16)) if ids else ("", "")
