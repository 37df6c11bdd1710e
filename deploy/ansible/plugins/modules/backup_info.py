#!/usr/bin/python

DOCUMENTATION = """
module: backup_info
short_description: Wait until the continuous backup works
description: Fails unless the backup of this cluster becomes complete up to a time after the start of the service. It changes nothing.
author: QuorumKV maintainers
options:
  cluster_id: {description: The cluster's ID., type: str, required: true}
  wait: {description: Seconds to wait., type: int, required: true}
"""

import calendar
import json
import re
import time
from typing import Optional

from ansible.module_utils.basic import AnsibleModule

from ..module_utils.host import run, start_time, unit_properties

# systemd reads the environment file as it does for the service. That file takes precedence over --setenv.
STATUS = ("systemd-run", "--quiet", "--pipe", "--collect", "--uid=quorumkv", "--setenv=BACKUP_TO=/var/lib/quorumkv-backup",
          "--property=EnvironmentFile=/etc/quorumkv/backup.env", "--property=RuntimeMaxSec=110",
          "/bin/sh", "-c", 'exec quorumctl backup status --quick --write-out=json "$BACKUP_TO"')


def problem_of(code: int, output: str, cluster_id: str, started: float) -> Optional[str]:
    """Judges the result of quorumctl backup status, which also accepts what an earlier process wrote in the last minute."""
    report = re.search(r"(?m)^\{", output)  # warnings may surround it
    if code != 0 or not report:
        return "`quorumctl backup status` exited with %d: %s" % (code, output.strip())
    for cluster in json.JSONDecoder().raw_decode(output, report.start())[0]["clusters"]:
        if cluster["id"].zfill(16) == cluster_id and "complete_until" in cluster:
            text = cluster["complete_until"]
            until = calendar.timegm(time.strptime(text[:19], "%Y-%m-%dT%H:%M:%S"))
            if not text.endswith("Z"):
                until -= int(text[-6:-3]) * 3600 + int(text[-6] + text[-2:]) * 60
            return None if until > started else "It is complete only until %s, which is before the service started." % text
    return "It has no complete chain of cluster %s." % cluster_id


def find_problem(cluster_id: str) -> Optional[str]:
    code, output = run(*STATUS)
    unit = unit_properties("quorumkv-backup")
    return problem_of(code, output, cluster_id, start_time(unit)) if unit["ActiveState"] == "active" else "The service does not run."


def main() -> None:
    module = AnsibleModule({"cluster_id": {"required": True}, "wait": {"type": "int", "required": True}})
    deadline = time.monotonic() + module.params["wait"]
    while True:
        problem = find_problem(module.params["cluster_id"])
        if not problem:
            module.exit_json(changed=False)
        elif time.monotonic() > deadline:
            module.fail_json(msg="The backup is not current. Read `journalctl -u quorumkv-backup` on this host.", details=problem.splitlines())
        time.sleep(2)


if __name__ == "__main__":
    main()
