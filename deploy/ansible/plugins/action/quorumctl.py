"""Runs quorumctl as the administrator, and repeats it for up to `wait` seconds until it succeeds.

An error that contains the text `accept` counts as a success without a change. `advice` is added to a failure.
"""

import json
import shlex
from typing import Optional

from ..plugin_utils.admin import AdminAction, Failure, attempts
from ..plugin_utils.facts import Json


class ActionModule(AdminAction):
    ARGUMENTS = {
        "argv": {"type": "list", "elements": "str", "required": True},
        "wait": {"type": "int", "default": 0},
        "accept": {},
        "advice": {"type": "list", "default": []},
    }

    def act(self, argv: list[str], wait: int, accept: Optional[str], advice: list[str]) -> Json:
        if self._task.check_mode:
            return {"changed": True}
        client = self.client(self.variable("quorumkv_members"))
        for _ in attempts(wait):
            self.require_lock()
            done = client(*argv)
            if done.returncode == 0:
                parsed = json.loads(done.stdout) if "--write-out=json" in argv else {}
                return {"changed": True, "stdout_lines": done.stdout.splitlines(), "json": parsed}
            if accept and accept in done.stderr:
                return {"changed": False, "stdout_lines": [], "json": {}}
        raise Failure(f"`quorumctl {shlex.join(map(str, argv))}` did not succeed within {wait} s.", *(done.stdout + done.stderr).splitlines(), *advice)
