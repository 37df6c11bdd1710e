"""Runs quorumctl drill with the faults of fault_agent, and the further flags in `options`. Returns its `summary`, and whether it `passed`."""

import shlex
import sys
from typing import Union

from ..plugin_utils import fault_client
from ..plugin_utils.admin import AdminAction, flags
from ..plugin_utils.facts import Json
from .fault_agent import socket_directory


class ActionModule(AdminAction):
    ARGUMENTS = {"drill": {"required": True}, "options": {"type": "raw", "default": ""}}

    def act(self, drill: str, options: Union[str, list[object]]) -> Json:
        self.require_lock()
        relay = shlex.join([sys.executable, "-I", fault_client.__file__, str(socket_directory())])
        client = self.client(self.variable("quorumkv_members"), timeout=None)  # the drill limits each of its waits
        done = client("drill", drill, *flags(options), f"--inject={relay} inject", f"--heal={relay} heal")
        # The drill explains how to heal a fault with that command, which is needless here, and works only during the run.
        progress = [line for line in done.stderr.splitlines() if fault_client.__file__ not in line]
        passed = done.returncode == 0
        return {"changed": True, "passed": passed, "summary": ([] if passed else progress) + done.stdout.splitlines()}
