"""Returns a line for each unrevoked certificate of the workstation's CA that expires within `renew_days`."""

from pathlib import Path

from ..plugin_utils.admin import AdminAction, show_certificates
from ..plugin_utils.facts import Admin, Json
from ..plugin_utils.newer import is_in_use, is_revoked
from .certificates import is_due


def moved_away(entries: list[Json]) -> list[Json]:
    """Returns the last valid certificate in the directory issued for each name whose own file was moved, as to an application's host."""
    valid = sorted(filter(is_in_use, (entry for entry in entries if "not_after" in entry)), key=lambda entry: str(entry["not_after"]))
    present = {entry.get("name") for entry in valid if not is_record(entry)}
    return list({entry.get("name"): entry for entry in valid if entry.get("name") not in present}.values())


def is_record(entry: Json) -> bool:
    return Path(entry["file"]).parent.name == "issued"


def due_lines(entries: list[Json], renew_days: int) -> list[str]:
    current = [entry for entry in entries if "not_after" in entry and not is_record(entry)] + moved_away(entries)
    due = [entry for entry in current if is_due(entry, renew_days) and not is_revoked(entry)]
    lines = [f"WARNING: {entry['file']} is valid only until {entry['not_after'][:10]}. Its name is {entry.get('name', 'empty')}." for entry in due]
    advice = "Renew and install each as in docs/tls.md#renew-a-certificate. If one is not in use, revoke it, or delete it once it has expired."
    return ["", *lines, advice] if lines else []


class ActionModule(AdminAction):
    ARGUMENTS = {"renew_days": {"type": "int", "required": True}}

    def act(self, renew_days: int) -> Json:
        admin: Admin = self.variable("quorumkv_admin")
        tls = Path(admin["dir"], "tls")
        return {"lines": due_lines(show_certificates(admin["program"], tls, *filter(Path.exists, [tls / "issued"])), renew_days)}
