"""Runs quorumctl cert for the CA, the members and the `clients`, where a certificate is missing or expires within `renew_days`.

The filter cluster_plan has already refused a run that would create a second CA.
"""

from datetime import date
from pathlib import Path
from typing import Optional

from ..plugin_utils.admin import AdminAction, Failure, checksum, issue, show_certificates
from ..plugin_utils.facts import Admin, Json, Member

CA_RENEW_DAYS = 364  # cert init renews a CA only in its last year


def is_due(certificate: Optional[Json], days: int) -> bool:
    return not certificate or (date.fromisoformat(certificate["not_after"][:10]) - date.today()).days < days


def due_commands(tls: Path, entries: list[Json], members: list[Member], clients: list[str], renew_days: int) -> list[list[str]]:
    """Returns the arguments for each run of quorumctl cert, given the entries of cert show."""
    existing = {Path(entry["file"]).name: entry for entry in reversed(entries) if "not_after" in entry}

    commands = [["init"]] if is_due(existing.get("ca.crt"), CA_RENEW_DAYS) else []
    wanted = [("member", m["name"], m["name"] + ".crt", m["hosts"]) for m in members]
    wanted += [("client", name, f"client-{name}.crt", []) for name in clients]
    for kind, name, file, hosts in wanted:
        old = existing.get(file, {})
        if old.get("problems") and not is_due(old, 1):  # for example, it was revoked
            raise Failure(f"{tls / file} cannot be used.", *old["problems"])
        added = [host for host in hosts if host not in old.get("hosts", [])]
        if added or is_due(old, renew_days) or "key_file" not in old:
            commands.append([kind, name, *added, *old.get("hosts", [])])
    return commands


class ActionModule(AdminAction):
    ARGUMENTS = {"clients": {"type": "list", "required": True}, "renew_days": {"type": "int", "required": True}}

    def act(self, clients: list[str], renew_days: int) -> Json:
        self.require_lock()
        admin: Admin = self.variable("quorumkv_admin")
        tls = Path(admin["dir"], "tls")
        entries = show_certificates(admin["program"], tls) if admin["ca_names"] else []
        commands = due_commands(tls, entries, self.variable("quorumkv_members"), clients, renew_days)
        for command in [] if self._task.check_mode else commands:
            tls.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
            issue(admin["program"], tls, *command)
        files = [*tls.glob("*"), *Path(admin["trust_dir"]).glob("ca.cr[tl]")]
        return {"changed": bool(commands), "commands": commands, "checksums": {f.name: checksum(f) for f in files if f.is_file()}}
