"""Waits for up to `wait` seconds until the current host's member has loaded the files of the CA rotation's stage."""

import re
from datetime import datetime
from pathlib import Path
from typing import Optional

from ..module_utils.https import RequestFailed, get, tls_context
from ..plugin_utils.admin import AdminAction, Failure, attempts, show_certificates
from ..plugin_utils.facts import Admin, Json, Member
from ..plugin_utils.rotation import Directories, Stage


def uses_only(metrics: str, not_after: str) -> bool:
    """Reports whether each port's certificate has this expiry time. The workstation may not reach the peer port."""
    times = re.findall(r'(?m)^quorumkv_tls_not_after_seconds\{.*what="certificate".*\} (\S+)', metrics)
    return {float(time) for time in times} == {datetime.fromisoformat(not_after.replace("Z", "+00:00")).timestamp()}


def metrics_of(member: Member, trusted: Path, identity: Path) -> str:
    context = tls_context((trusted / "ca.crt").read_text(), str(identity / "client-root.crt"), str(identity / "client-root.key"))
    return get(member["client_url"].rstrip("/") + "/metrics", context)


def find_problem(member: Member, directories: Directories, program: str) -> Optional[str]:
    stage, new = directories.stage(), directories.new()
    try:
        metrics = metrics_of(member, directories.both if stage == Stage.TRUST else new, new)
    except RequestFailed as error:
        return f"A request with the new CA's files fails: {error}"
    if stage == Stage.TRUST:
        return None
    if not uses_only(metrics, show_certificates(program, new / f"{member['name']}.crt")[0]["not_after"]):
        return "One of its ports does not use the new certificate."
    if stage == Stage.SWITCH:
        return None
    try:
        metrics_of(member, new, directories.old())
    except RequestFailed:
        return None
    return "It still accepts the old CA's certificates."


class ActionModule(AdminAction):
    ARGUMENTS = {"wait": {"type": "int", "required": True}}

    def act(self, wait: int) -> Json:
        admin: Admin = self.variable("quorumkv_admin")
        member: Member = self.variable("quorumkv_member")
        for _ in attempts(wait):
            if not (problem := find_problem(member, Directories(Path(admin["dir"])), admin["program"])):
                return {}
        raise Failure(f"{member['name']} has not loaded its new files after {wait} s, so the rotation has paused.", problem,
                      "Read `journalctl -u quorumkv` on this host, correct the cause, and run the playbook again.")
