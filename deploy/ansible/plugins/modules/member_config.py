#!/usr/bin/python

DOCUMENTATION = """
module: member_config
short_description: Validate or write a member's configuration, and tell whether the member runs with it
description: Writes /etc/quorumkv/config.yaml, and never restarts the member. The dry run also works in check mode.
author: QuorumKV maintainers
options:
  settings: {description: All settings of the server as JSON. For a dict Ansible would hide each value in the result too., type: str, required: true}
  try_package: {description: A package file whose server checks the settings with --dry-run. It is not installed., type: path}
  ignore_data: {description: Check only the settings because the data will be replaced., type: bool, default: false}
  cluster_id: {description: The cluster to which the dry run must attribute the data., type: str}
"""

RETURN = """
problems: {description: Why the dry run failed. Nothing is written then., type: list, returned: always}
member_id: {description: The member whose data the dry run has found., type: str, returned: always}
new_package: {description: Whether try_package differs from the installed package., type: bool, returned: always}
running: {description: Whether the service has a process., type: bool, returned: always}
active: {description: Whether the service has finished its start., type: bool, returned: always}
outdated: {description: Whether the settings or the package need a start or a restart to take effect., type: bool, returned: always}
"""

import json
import os
import re
import shutil
import tempfile
from typing import Any, Dict, List, Optional, Tuple

from ansible.module_utils.basic import AnsibleModule

from ..module_utils.host import CONFIG, DEFAULT_DATA_DIR, PROGRAM, DryRun, has_data, read, run, unit_properties
from ..module_utils.package import format_of

HEADER = "# Managed by Ansible. Change quorumkv_settings in the inventory instead of this file.\n"
STARTED_WITH = "/run/quorumkv/config.yaml"  # the unit copies the configuration there at each start
FIRST_START_ONLY = ("join:", "observer:", "initial-cluster:", "initial-cluster-token:")


def render(settings: Dict[str, Any]) -> str:
    """Returns YAML with one line for each setting. Lists are written as for flags."""
    config = HEADER
    for key, value in sorted(settings.items()):
        if isinstance(value, list):
            value = ",".join(map(str, value))
        if value not in ("", None):
            config += "%s: %s\n" % (key, json.dumps(value, sort_keys=True, ensure_ascii=False))
    return config


def without_first_start(config: str) -> str:
    return "".join(line for line in config.splitlines(True) if not line.startswith(FIRST_START_ONLY + ("#",)))


def redact(config: str) -> str:
    """Hides the token, which a handwritten file may spell differently or continue on indented lines."""
    return re.sub(r"(?i)(drills[-_]token\W*?:).*(\n+[ \t].*)*", r"\1 (hidden)", config)


def hide(token: str, text: str) -> str:
    return text.replace(json.dumps(token)[1:-1], "(hidden)").replace(token, "(hidden)") if token else text


def write(path: str, config: str) -> None:
    with tempfile.NamedTemporaryFile("w", encoding="utf-8", dir=os.path.dirname(path), delete=False) as file:
        shutil.chown(file.name, group="quorumkv")
        os.chmod(file.name, 0o640)
        file.write(config)
        file.flush()
        os.fsync(file.fileno())
    os.replace(file.name, path)


def runs_with(pid: str, config: str) -> bool:
    try:
        program = os.readlink("/proc/%s/exe" % pid)  # ends in "(deleted)" once a package has replaced it
    except FileNotFoundError:
        return False
    return program == PROGRAM and without_first_start(read(STARTED_WITH)) == without_first_start(config)


def validate(settings: Dict[str, Any], new_package: Optional[str], cluster_id: Optional[str], ignore_data: bool) -> Tuple[List[str], str]:
    """Returns the problems and the member ID that a dry run finds, with the server of new_package or else the installed one."""
    empty = ignore_data or not has_data(settings.get("data-dir") or DEFAULT_DATA_DIR)
    with tempfile.TemporaryDirectory(prefix="quorumkv-dry-run-", dir="/var/cache") as scratch:  # /tmp may forbid programs
        os.chmod(scratch, 0o755)
        if new_package:
            code, output = run("sh", "-c", "umask 022; " + format_of(new_package).unpack, "sh", new_package, scratch)
            if code != 0:
                return ["The package cannot be unpacked:"] + output.splitlines(), ""
        if ignore_data:
            settings = dict(settings, **{"data-dir": scratch + "/data", "wal-dir": ""})
        # The cluster rejects a new member until it is added, so the member is tried alone.
        write(scratch + "/config.yaml", without_first_start(render(settings)) if empty else render(settings))
        start = DryRun(scratch + PROGRAM if new_package else PROGRAM, scratch + "/config.yaml")
    # A service that is waiting to join has the ports. Invalid settings have exit code 2.
    ports_taken = empty and unit_properties("quorumkv")["ActiveState"] == "activating" and start.code == 1
    settings_suffice = ignore_data and start.code == 1 and "A start would:" in start.output
    if start.code != 0 and not (ports_taken or settings_suffice):
        lines = [line for line in start.output.replace(scratch + "/", "").splitlines() if line]
        return ["quorumkv --dry-run exited with %d:" % start.code] + lines, ""
    if not empty and cluster_id and start.cluster_id != cluster_id:
        return ["The data on this host does not belong to cluster %s:" % cluster_id] + start.output.splitlines(), ""
    return [], start.member_id


def main() -> None:
    module = AnsibleModule({
        "settings": {"required": True, "no_log": True},
        "try_package": {"type": "path"},
        "cluster_id": {},
        "ignore_data": {"type": "bool", "default": False},
    }, supports_check_mode=True)
    settings, package = json.loads(module.params["settings"]), module.params["try_package"]
    new_package = package if package and not format_of(package).is_installed(package) else None
    problems, member_id = validate(settings, new_package, module.params["cluster_id"], module.params["ignore_data"]) if package else ([], "")

    before, after = read(CONFIG), render(settings)
    changed = before != after and not problems
    if changed and not module.check_mode:
        handwritten = not before.startswith(HEADER) and without_first_start(before).strip()
        if handwritten:
            module.backup_local(CONFIG)
        write(CONFIG, after)

    unit = unit_properties("quorumkv")
    module.exit_json(
        changed=changed,
        diff={"before_header": CONFIG, "before": redact(before), "after_header": CONFIG, "after": redact(after)} if module._diff else {},
        problems=[hide(str(settings.get("drills-token") or ""), line) for line in problems],
        member_id=member_id,
        new_package=bool(new_package),
        running=unit["MainPID"] != "0",
        active=unit["ActiveState"] == "active",
        outdated=bool(new_package) or not runs_with(unit["MainPID"], after),
    )


if __name__ == "__main__":
    main()
