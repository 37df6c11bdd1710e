"""Writes cluster.json, the workstation's record of the cluster, `without` some of its keys."""

import json
from pathlib import Path

from ..plugin_utils.admin import AdminAction, write_atomically
from ..plugin_utils.facts import Json


class ActionModule(AdminAction):
    ARGUMENTS = {"content": {"type": "dict", "required": True}, "without": {"type": "list", "default": []}}

    def act(self, content: Json, without: list[str]) -> Json:
        self.require_lock()
        content = {key: value for key, value in content.items() if key not in without}
        path = Path(self.variable("quorumkv_admin")["dir"], "cluster.json")
        changed = not path.exists() or json.loads(path.read_bytes()) != content
        if changed and not self._task.check_mode:
            write_atomically(path, json.dumps(content, indent=2).encode() + b"\n", 0o600)
        return {"changed": changed}
