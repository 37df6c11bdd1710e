"""Runs quorumctl cert for the CA, the members and the `clients`, where a certificate is missing or expires within `renew_days`.

The filter cluster_plan has already refused a run that would create a second CA.
"""

from datetime import date
from pathlib import Path

from ..plugin_utils.admin import AdminAction, Failure, checksum, quorumctl, show_certificates

CA_RENEW_DAYS = 364  # cert init renews a CA only in its last year


def is_due(certificate, days):
    return not certificate or (date.fromisoformat(certificate["not_after"][:10]) - date.today()).days < days


class ActionModule(AdminAction):
    ARGUMENTS = {"clients": {"type": "list", "required": True}, "renew_days": {"type": "int", "required": True}}

    def act(self, clients, renew_days):
        admin = self.variable("quorumkv_admin")
        tls = Path(admin["dir"], "tls")
        entries = show_certificates(admin["program"], tls) if admin["ca_names"] else []
        existing = {Path(entry["file"]).name: entry for entry in reversed(entries) if "not_after" in entry}

        commands = [["init"]] if is_due(existing.get("ca.crt"), CA_RENEW_DAYS) else []
        wanted = [("member", m["name"], m["name"] + ".crt", m["hosts"]) for m in self.variable("quorumkv_members")]
        wanted += [("client", name, f"client-{name}.crt", []) for name in clients]
        for kind, name, file, hosts in wanted:
            old = existing.get(file, {})
            if old.get("problems") and not is_due(old, 1):  # for example, it was revoked
                raise Failure(f"{tls / file} cannot be used.", *old["problems"])
            added = [host for host in hosts if host not in old.get("hosts", [])]
            if added or is_due(old, renew_days) or "key_file" not in old:
                commands.append([kind, name, *added, *old.get("hosts", [])])

        for command in [] if self._task.check_mode else commands:
            tls.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
            done = quorumctl(admin["program"], "cert", *command, "--dir", tls)
            if done.returncode != 0:
                raise Failure(f"`quorumctl cert {' '.join(command)}` failed.", *done.stderr.splitlines())
        return {"changed": bool(commands), "commands": commands, "checksums": {f.name: checksum(f) for f in tls.glob("*") if f.is_file()}}
