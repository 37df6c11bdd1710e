"""Leaves a process on the workstation that injects and heals the `drill`'s fault on the current host, when fault_client asks for it.

The process uses this task's connection and privilege escalation, so the drill needs no login of its own. It heals when the run ends.
"""

import os
import socket
import time
from contextlib import suppress
from pathlib import Path
from typing import Callable, Optional

from ansible.errors import AnsibleError

from ..plugin_utils.admin import Failure, HostAction, attempts
from ..plugin_utils.background import detach, run_directory, within
from ..plugin_utils.facts import Json, Member
from ..plugin_utils.faults import CRASH, PARTITION_SECONDS, PREREQUISITES, Fault, partition


def socket_directory() -> Path:
    return run_directory() / "faults"


class ActionModule(HostAction):
    ARGUMENTS = {"drill": {"required": True, "choices": list(PREREQUISITES)}, "names": {"type": "dict", "required": True}}

    def act(self, drill: str, names: dict[str, Json]) -> Json:
        self.drill, self.names = drill, names
        self.own: Member = self.variable("quorumkv_member")
        self.members: dict[str, Member] = {m["name"]: m for m in self.variable("quorumkv_members")}
        self.active: Optional[Fault] = None
        self.path = socket_directory() / f"{self.own['name']}.socket"
        self.path.parent.mkdir(exist_ok=True)
        self.path.unlink(missing_ok=True)  # from an earlier drill of this run
        detach(self.serve)
        check, remedy = PREREQUISITES[drill]
        try:
            self.on_host(check)
        except AnsibleError as error:
            raise Failure(remedy, error.message) from error
        if not any(self.path.exists() for _ in attempts(30)):
            raise Failure(f"The workstation could not create the socket {self.path}.")
        return {}

    def serve(self, run_continues: Callable[[], bool]) -> None:
        os.chdir(self.path.parent)
        with socket.socket(socket.AF_UNIX) as listener:
            listener.bind(self.path.name)
            listener.listen()
            listener.settimeout(0.5)
            renewed = time.monotonic()
            while run_continues():
                with suppress(OSError), listener.accept()[0] as connection:
                    connection.sendall(self.handle(*connection.makefile().readline().split() or [""]).encode())
                    renewed = time.monotonic()
                if self.active and self.active.needs_renewal and time.monotonic() > renewed + PARTITION_SECONDS / 3:
                    self.execute(self.active.inject)
                    renewed = time.monotonic()
        self.handle("heal")

    def handle(self, verb: str, *others: str) -> str:
        if verb == "inject":
            if unknown := set(others) - set(self.members):
                return f"the inventory lacks {', '.join(sorted(unknown))}"
            self.active = CRASH if self.drill == "failover" else partition(self.own, [self.members[name] for name in others], self.names)
            return self.execute(self.active.inject)
        fault, self.active = self.active, None
        return self.execute(fault.heal) if fault else "done"

    def execute(self, command: str) -> str:
        return within(PARTITION_SECONDS, lambda: self.on_host(command)) or "done"
