"""Returns a line for each unrevoked certificate in the workstation's directory tls that expires within `renew_days`."""

from pathlib import Path

from ..plugin_utils.admin import AdminAction, show_certificates
from ..plugin_utils.facts import Admin, Json
from ..plugin_utils.newer import is_revoked
from .certificates import is_due


def due_lines(entries: list[Json], renew_days: int) -> list[str]:
    due = [entry for entry in entries if "not_after" in entry and is_due(entry, renew_days) and not is_revoked(entry)]
    lines = [f"WARNING: {entry['file']} is valid only until {entry['not_after'][:10]}." for entry in due]
    advice = "Renew and install each as in docs/tls.md#renew-a-certificate. If a certificate is not in use, revoke it or delete its file."
    return ["", *lines, advice] if lines else []


class ActionModule(AdminAction):
    ARGUMENTS = {"renew_days": {"type": "int", "required": True}}

    def act(self, renew_days: int) -> Json:
        admin: Admin = self.variable("quorumkv_admin")
        return {"lines": due_lines(show_certificates(admin["program"], Path(admin["dir"], "tls")), renew_days)}
