"""The run lock: a lease in a file on each member's host. A file in the run's directory records each renewal."""

import re
import shlex
import time
from pathlib import Path
from typing import Callable, NamedTuple, Optional
from urllib.parse import quote

from .background import run_directory

LOCK_FILE = "/run/quorumkv-playbook.lock"
LEASE_SECONDS = 60
RENEW_SECONDS = 10

# Takes or renews the lease unless another run has it, and prints the holder. The host's uptime is immune to clock changes.
SCRIPT = """
file=$1; umask 077; exec 9>>"$file" && flock 9 || exit
read -r run expires owner <"$file"; now=$(cut -d . -f 1 /proc/uptime)
[ "$run" != "$2" ] && [ "${expires:-0}" -gt "$now" ] || printf '%s\\n' "$2 $((now + $3)) $4" >"$file"
printf 'holder: '; cat "$file"
"""


class Holder(NamedTuple):
    run: str
    expires: int
    owner: str


def claim_command(run: str, seconds: int, owner: str, file: str = LOCK_FILE) -> str:
    """Returns a shell command. With 0 seconds, it releases the lease."""
    return shlex.join(["sh", "-c", SCRIPT, "sh", file, run, str(seconds), owner])


def parse_holder(output: str) -> Optional[Holder]:
    found = re.search(r"holder: (\S+) (\d+) ([^\r\n]*)", output)
    return Holder(found[1], int(found[2]), found[3]) if found else None


def acquire(run: str, claim: Callable[[], Holder], pause: Callable[[float], None] = time.sleep) -> Holder:
    """Returns this run once it has the lease, or another run once that has renewed its own. A dead run's lease expires meanwhile."""
    first = holder = claim()
    while holder.run != run and holder == first:
        pause(2)
        holder = claim()
    return holder


def renewal_file(host: str) -> Path:
    return run_directory() / f"lease-{quote(host, safe='')}"


def holds_majority(hosts: list[str]) -> bool:
    """Two runs cannot both hold a majority, and a host that is down or reboots does not end a run."""
    files = [file for file in map(renewal_file, hosts) if file.exists()]
    return 2 * sum(time.time() - file.stat().st_mtime < LEASE_SECONDS for file in files) > len(hosts)
