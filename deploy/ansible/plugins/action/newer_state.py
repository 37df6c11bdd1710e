"""Finds what a run from an older copy of the workstation's files would undo on the hosts. It changes nothing.

Returns the `problems` that forbid the run, and the `rollbacks` that quorumkv_package asks for. `clients` and `renew_days` are those of the
action certificates.
"""

import base64
import secrets
import shlex
import tempfile
from functools import partial
from pathlib import Path
from typing import Optional

from ..plugin_utils.admin import AdminAction, show_certificates
from ..plugin_utils.dist import package_file
from ..plugin_utils.facts import Admin, Installed, Json
from ..plugin_utils.hints import fetch_command, print_commands
from ..plugin_utils.newer import newer_ca, newer_certificate, newer_crl, revoked
from ..plugin_utils.versions import package_version, version_key
from .certificates import due_commands


def downgrades(hosts: list[Installed], dist: str) -> tuple[list[str], list[str]]:
    """Returns the lines that refuse a downgrade, and those that announce a rollback."""
    problems: list[str] = []
    rollbacks: list[str] = []
    for host in hosts:
        if not host["gets_package"]:
            continue
        path = Path(package_file(host["package"], dist, host["package_pattern"]))
        installed, offered = host["versions"].get(path.suffix), package_version(path)
        if installed and offered and version_key(offered) < version_key(installed):
            lines = rollbacks if host["package"] else problems
            lines.append(f"{host['host']} has QuorumKV {installed}, and {path} is a downgrade to {offered}.")
    if problems:
        problems.append("Use the dist of the installed version, or a later one. To roll back, name the older file in quorumkv_package, "
                        "after reading 'Roll back a package' in docs/upgrades.md.")
    return problems, rollbacks


class Directory:
    """The workstation's directory tls."""

    def __init__(self, admin: Admin) -> None:
        self.program, self.path = admin["program"], Path(admin["dir"], "tls")
        self.entries = show_certificates(self.program, self.path)
        self.trust_dir = Path(admin["trust_dir"])
        self.trusted = self.entries if self.trust_dir == self.path else show_certificates(self.program, self.trust_dir)
        self.issued = {file.read_bytes() for file in self.path.glob("issued/*.crt")}
        self.issuers = set(admin["ca_names"]) | {entry["signed_by"] for entry in self.ours("ca.crl") if "signed_by" in entry}

    def ours(self, name: str) -> list[Json]:
        path, entries = (self.trust_dir / name, self.trusted) if name in ("ca.crt", "ca.crl") else (self.path / name, self.entries)
        return [dict(entry, issued=path.read_bytes() in self.issued) for entry in entries if entry["file"] == str(path)]

    def theirs(self, content: bytes) -> list[Json]:
        """Describes a host's file. Its key, its CA and its revocation are looked up in this directory."""
        with tempfile.TemporaryDirectory() as scratch:
            path = Path(scratch, "file")
            path.write_bytes(content)
            entries = show_certificates(self.program, self.path, path)
        return [dict(entry, issued=content in self.issued) for entry in entries if entry["file"] == str(path)]

    def compare(self, name: str, theirs: list[Json], commands: list[list[str]]) -> Optional[str]:
        """Describes both sides if the host's file is newer, even after the `commands` of quorumctl cert that are due."""
        ours = self.ours(name)
        if name == "ca.crl":
            return newer_crl(theirs, ours, self.issuers)
        if name == "ca.crt":
            return newer_ca(theirs, ours, ["init"] in commands)
        renewals = {("client-" if c[0] == "client" else "") + c[1] + ".crt": c[2:] for c in commands if c != ["init"]}
        there, here = (next((entry for entry in entries if "not_after" in entry), None) for entries in (theirs, ours))
        return newer_certificate(there, here, renewals.get(name)) if there else None

    def recovery(self, name: str, theirs: list[Json], path: str, ansible: list[str]) -> list[str]:
        """Returns the commands that bring a host's file here. `ansible` is the start of an ad hoc command for that host."""
        fetch = partial(fetch_command, ansible)
        commands = [fetch(path, self.path / name)]
        if name == "ca.crl":
            only_here = revoked(self.ours(name), self.issuers) - revoked(theirs, self.issuers)
            commands += [shlex.join([self.program, "cert", "revoke", "--dir", str(self.path), f"{self.path}/issued/{serial}.crt"])
                         for serial in sorted(only_here)]
        elif name != "ca.crt":
            commands.append(f"(umask 077; {fetch(str(Path(path).with_suffix('.key')), (self.path / name).with_suffix('.key'))})")
            if self.issued:  # cert revoke finds the earlier certificates of a key there
                commands.append(fetch(path, self.path / f"issued/{Path(name).stem}-{secrets.token_hex(4)}.crt"))
        return commands


def newer_files(hosts: list[Installed], directory: Directory, commands: list[list[str]], inventories: list[str]) -> list[str]:
    problems = []
    recoveries: dict[str, list[str]] = {}
    ansible = ["ansible", *(f"--inventory={source}" for source in inventories)]
    for host in hosts:
        for name, file in sorted(host["files"].items()):
            content, local = base64.b64decode(file["content"]), directory.path / name
            if local.exists() and local.read_bytes() == content:
                continue
            theirs = directory.theirs(content)
            if sides := directory.compare(name, theirs, commands):
                problems.append(f"{host['host']} has a newer {file['path']} than {local}. {sides}")
                recoveries.setdefault(name, directory.recovery(name, theirs, file["path"], [*ansible, host["host"]]))
    if not problems:
        return []
    if directory.trust_dir != directory.path:
        return problems + [f"{directory.path.parent} is an older copy. During a CA rotation, run the playbook from the current copy."]
    print_commands("To update this copy, run these commands. Add the options with which the playbook logs in, such as --user.",
                   [command for recovery in recoveries.values() for command in recovery])
    problems.append(f"{directory.path.parent} is an older copy. Run the playbook from the current copy, or update this one with the commands above.")
    if recoveries.keys() - {"ca.crt", "ca.crl"}:
        problems.append("If you have revoked or issued one of these certificates in this copy, do that again after the commands.")
    if "ca.crt" in recoveries:
        problems.append("The commands suffice for a renewed CA. If the CA has a new key, see 'Lost CA' in the collection's README.")
    return problems


class ActionModule(AdminAction):
    ARGUMENTS = {"clients": {"type": "list", "required": True}, "renew_days": {"type": "int", "required": True}}

    def act(self, clients: list[str], renew_days: int) -> Json:
        admin: Admin = self.variable("quorumkv_admin")
        hosts: list[Installed] = self.variable("quorumkv_installations")
        problems, rollbacks = downgrades(hosts, admin["dist"])
        if admin["ca_names"]:
            directory = Directory(admin)
            commands = due_commands(directory.path, directory.entries, self.variable("quorumkv_members"), clients, renew_days)
            problems += newer_files(hosts, directory, commands, self.variable("ansible_inventory_sources"))
        return {"problems": problems, "rollbacks": rollbacks}
