"""Moves the workstation's directories on to a `stage` of the CA rotation, or ends the rotation. The caller has verified the stage before.

It reports `passed` if an earlier run has gone further. `clients` are the playbook's own, and `moved` the applications that the operator
has given a new certificate and both CAs.
"""

import re
import shlex
import shutil
import time
from pathlib import Path
from typing import Union

from ..plugin_utils.admin import AdminAction, Failure, issue, show_certificates
from ..plugin_utils.facts import Admin, Json, Member
from ..plugin_utils.hints import extra_variable, print_commands
from ..plugin_utils.newer import is_in_use
from ..plugin_utils.rotation import Directories, Stage


def certificates_in_use(entries: list[Json]) -> dict[str, Json]:
    """Returns a valid certificate for each name. The first entries take precedence."""
    return {entry["name"]: entry for entry in reversed(entries) if "not_after" in entry and is_in_use(entry)}


def application_problems(old: dict[str, Json], new: dict[str, Json], own: list[str], moved: list[str], directories: Directories) -> list[str]:
    """Returns why the members cannot switch to the new CA yet, and prints the commands with which to continue."""
    applications = {name: entry for name, entry in sorted(old.items()) if name not in own}
    waiting = [name for name in applications if name not in moved or name not in new]
    if not waiting:
        return []

    def command(name: str) -> str:
        hosts = applications[name].get("hosts", [])
        return shlex.join(["quorumctl", "cert", "member" if hosts else "client", "--dir", str(directories.next), "--", name, *hosts])

    print_commands("Issue the new certificates:", [command(name) for name in waiting if name not in new])
    print_commands("When the applications run with the new files, repeat the playbook's command with this option:",
                   [extra_variable("quorumkv_moved", list(applications))])
    return [f"The rotation has paused, because these certificates still need the old CA: {', '.join(waiting)}. The cluster trusts both CAs.",
            f"Give each application its certificate and key from {directories.next}, and {directories.both}/ca.crt as its CA file.",
            "Revoke a certificate that is not in use instead, with `quorumctl cert revoke FILE`. These files are valid:",
            *(applications[name]["file"] for name in waiting),
            "The commands for the next steps are above."]


class ActionModule(AdminAction):
    ARGUMENTS = {
        "stage": {"required": True, "choices": ["TRUST", "SWITCH", "DISTRUST", "NONE"]},
        "clients": {"type": "list", "default": []},
        "moved": {"type": "raw", "default": ""},
    }

    def act(self, stage: str, clients: list[str], moved: Union[str, int, list[object]]) -> Json:
        self.require_lock()
        admin: Admin = self.variable("quorumkv_admin")
        self.program, self.directories = admin["program"], Directories(Path(admin["dir"]))
        names = [str(name) for name in moved] if isinstance(moved, list) else re.findall(r"[^,]+", str(moved))
        target, reached = Stage[stage], self.directories.stage()
        if target == Stage.NONE:
            return {"changed": True, "old": str(self.end())}
        if reached >= target:
            return {"changed": False, "passed": reached > target}
        if target == Stage.TRUST:
            self.begin(names)
        elif target == Stage.SWITCH:
            self.switch(clients, names)
        else:
            self.directories.previous.rename(self.directories.retired)
        return {"changed": True, "passed": False}

    def in_use(self, directory: Path) -> dict[str, Json]:
        """The directory issued also has the certificates whose files were moved to an application's host."""
        entries = show_certificates(self.program, directory, *filter(Path.exists, [directory / "issued"]))
        return certificates_in_use(entries)

    def begin(self, moved: list[str]) -> None:
        if moved:  # the last command of a finished rotation must not run through another one
            raise Failure("No rotation is in progress, so no application can have moved. Nothing was changed.",
                          "To begin a rotation, run the playbook without quorumkv_moved.")
        partial = self.directories.next.with_suffix(".partial")
        issue(self.program, partial, "init")
        issue(self.program, partial, "client", "root")
        partial.rename(self.directories.next)

    def switch(self, clients: list[str], moved: list[str]) -> None:
        members: list[Member] = self.variable("quorumkv_members")
        current, following = self.directories.current, self.directories.next
        old = self.in_use(current)
        if problems := application_problems(old, self.in_use(following), clients + [m["name"] for m in members], moved, self.directories):
            raise Failure(*problems)
        for m in members:  # the operator may have added hosts, such as the name of a proxy
            issue(self.program, following, "member", m["name"], *m["hosts"], *old.get(m["name"], {}).get("hosts", []))
        current.rename(self.directories.previous)
        self.directories.finish_switch()

    def end(self) -> Path:
        shutil.rmtree(self.directories.both, ignore_errors=True)
        return self.directories.retired.rename(self.directories.current.with_name(f"tls-old.{int(time.time())}"))
