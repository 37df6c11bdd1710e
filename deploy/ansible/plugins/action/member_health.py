"""Reports what quorumctl status says about the current host's member, at the member's own endpoint.

With `wait`, the task fails unless the member becomes healthy within that many seconds. A member that is not `running` is not asked.
Unlike with endpoint health, a full quota does not make a member unhealthy.
"""

import json
from subprocess import CompletedProcess
from typing import Optional

from ..plugin_utils.admin import AdminAction, Failure, attempts
from ..plugin_utils.facts import Json, Member

SILENT = {"healthy": False, "leads": False, "has_leader": False, "cluster_id": "", "member_id": ""}


def health(done: CompletedProcess[str], observer: bool) -> Json:
    if done.returncode != 0:
        return dict(SILENT, reason="does not respond: " + done.stderr.strip())
    status = json.loads(done.stdout)
    own = next((m for m in status["members"] or [] if m["name"] == status["self"]), None)
    if not own or not status["leader"]:
        return dict(SILENT, reason="reports: " + status["headline"])
    return {
        "healthy": own["keepsUp"] and (own["votes"] or observer),
        "reason": own.get("unfit") or ("" if own["votes"] else "is a learner"),
        "leads": own["leads"],
        "has_leader": True,
        "cluster_id": status["cluster"].zfill(16),
        "member_id": own["id"],
    }


class ActionModule(AdminAction):
    ARGUMENTS = {
        "running": {"type": "bool", "default": True},
        "wait": {"type": "int"},
        "advice": {"type": "list", "default": ["Run `quorumctl doctor` in the admin shell."]},
    }

    def act(self, running: bool, wait: Optional[int], advice: list[str]) -> Json:
        if not running:
            return dict(SILENT)
        member: Member = self.variable("quorumkv_member")
        client = self.client([member])
        for _ in attempts(wait or 0):
            found = health(client("status", "--write-out=json"), member["observer"])
            if found["healthy"] or wait is None:
                return found
        raise Failure(f"{member['name']} is not healthy after {wait} s.", *f"It {found['reason']}".splitlines(), *advice)
