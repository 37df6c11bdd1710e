#!/usr/bin/python

DOCUMENTATION = """
module: host_info
short_description: Report what a host has of QuorumKV and etcd
description: Gathers in one call what the filter cluster_plan needs. It changes nothing, and returns no secret.
author: QuorumKV maintainers
options:
  data_dir: {description: The data directory that the inventory asks for., type: path, default: /var/lib/quorumkv/data}
  directories: {description: The directories to which the member will write., type: list, elements: path, default: []}
"""

import glob
import json
import os
import re
from typing import List

from ansible.module_utils.basic import AnsibleModule

from ..module_utils.host import CONFIG, DEFAULT_DATA_DIR, PROGRAM, DryRun, data_files, has_data, read, run, unit_properties

CA = "/etc/quorumkv/ca.crt"


def setting(config: str, key: str) -> str:
    """Returns a top-level scalar. Hosts need not have a YAML library."""
    found = re.search(r"(?m)^%s: *(\"[^\"]*\"|'[^']*'|.*?)(?: +#.*)? *$" % key, config)
    return found.group(1).strip("\"'") if found else ""


def ca_names() -> List[str]:
    if not read(CA):
        return []
    try:
        return [entry["name"] for entry in json.loads(run("quorumctl", "cert", "show", "--write-out=json", CA)[1])]
    except (ValueError, KeyError):
        return ["unknown"]


def etcd_directories(data_dirs: List[str]) -> List[str]:
    candidates = set(data_dirs + ["/var/lib/etcd"] + glob.glob("/var/lib/etcd/*"))
    return sorted(d for d in candidates if os.path.isdir(d + "/member/snap") and not has_data(d))


def is_new(directory: str) -> bool:
    """Reports whether a directory is missing or a fresh volume. Any other may be shared, and must keep its owner."""
    return not os.path.exists(directory) or os.stat(directory).st_uid == 0 and set(os.listdir(directory)) <= {"lost+found"}


def overrides() -> List[str]:
    """Returns what would take precedence over the package or the configuration file."""
    files = [path for path in ("/usr/local/bin/quorumkv", "/etc/systemd/system/quorumkv.service") if os.path.lexists(path)]
    harmless = "QUORUMKV_DRILLS_TOKEN=|QUORUMKV_CONFIG_FILE=[\"']?" + CONFIG
    pattern = r"(?m)^ *(?!%s)((?:QUORUMKV|ETCD)_\w+)=." % harmless
    sources = {"/etc/default/quorumkv": read("/etc/default/quorumkv"), "`systemctl show-environment`": run("systemctl", "show-environment")[1]}
    return files + ["%s in %s" % (name, source) for source, text in sources.items() for name in re.findall(pattern, text)]


def main() -> None:
    module = AnsibleModule({
        "data_dir": {"type": "path", "default": DEFAULT_DATA_DIR},
        "directories": {"type": "list", "elements": "path", "default": []},
    }, supports_check_mode=True)
    unit, config = unit_properties("quorumkv"), read(CONFIG)
    identity = {key: setting(config, key) for key in ("name", "data-dir", "wal-dir", "initial-advertise-peer-urls")}
    identity["data-dir"] = identity["data-dir"] or DEFAULT_DATA_DIR
    data_dirs = [identity["data-dir"], module.params["data_dir"]]
    installed = os.path.exists(PROGRAM) and run("id", "quorumkv")[0] == 0
    start = DryRun(PROGRAM, CONFIG) if installed and has_data(identity["data-dir"]) else None
    module.exit_json(
        installed=installed,
        active=unit["ActiveState"] == "active",
        enabled=unit.get("UnitFileState") == "enabled",
        overrides=overrides(),
        identity=identity,
        has_join=bool(re.search("(?m)^join:", config)),
        bootstrap_token=setting(config, "initial-cluster-token"),
        has_data=any(map(has_data, data_dirs)),
        has_files=any(map(data_files, data_dirs)),
        new_dirs=list(filter(is_new, module.params["directories"])),
        etcd_dirs=etcd_directories(data_dirs),
        would_restart=bool(start and start.code == 0),
        cluster_id=start.cluster_id if start else "",
        member_id=start.member_id if start else "",
        ca_names=ca_names(),
        checksums={name: module.sha256("/etc/quorumkv/" + name) for name in ("ca.crt", "ca.crl", "member.crt", "member.key")},
    )


if __name__ == "__main__":
    main()
