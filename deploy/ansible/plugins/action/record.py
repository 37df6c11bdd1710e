"""Writes cluster.json, the workstation's record of the cluster."""

import json
from pathlib import Path

from ..plugin_utils.admin import AdminAction, write_atomically
from ..plugin_utils.facts import Json, Record


class ActionModule(AdminAction):
    ARGUMENTS = {"content": {"type": "dict", "required": True}}

    def act(self, content: Record) -> Json:
        self.require_lock()
        path = Path(self.variable("quorumkv_admin")["dir"], "cluster.json")
        changed = not path.exists() or json.loads(path.read_bytes()) != content
        if changed and not self._task.check_mode:
            write_atomically(path, json.dumps(content, indent=2).encode() + b"\n", 0o600)
        return {"changed": changed}
