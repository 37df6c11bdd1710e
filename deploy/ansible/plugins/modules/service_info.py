#!/usr/bin/python

DOCUMENTATION = """
module: service_info
short_description: Tell whether a service's files have changed since its start
description: Returns C(exists) and C(outdated), and changes nothing.
author: QuorumKV maintainers
options:
  name: {description: The systemd unit., type: str, required: true}
  files: {description: The files that the service reads when it starts., type: list, elements: path, required: true}
"""

import os

from ansible.module_utils.basic import AnsibleModule

from ..module_utils.host import start_time, unit_properties


def main() -> None:
    module = AnsibleModule({"name": {"required": True}, "files": {"type": "list", "elements": "path", "required": True}},
                           supports_check_mode=True)
    unit = unit_properties(module.params["name"])
    started = start_time(unit)
    # A package sets the mtime of its files to the time of the build.
    outdated = any(os.stat(path).st_ctime > started for path in module.params["files"] if os.path.exists(path))
    module.exit_json(exists=unit["LoadState"] != "not-found", outdated=outdated)


if __name__ == "__main__":
    main()
