#!/usr/bin/python

DOCUMENTATION = """
module: package_file
short_description: Install a deb or rpm file of QuorumKV
description:
  - Upgrades or downgrades the package, keeps the configuration, and restarts nothing.
  - Unlike the modules apt and dnf, it needs no repository and no Python bindings.
author: QuorumKV maintainers
options:
  path: {description: The package file on the host., type: path, required: true}
"""

import re
import time

from ansible.module_utils.basic import AnsibleModule

from ..module_utils.host import run
from ..module_utils.package import format_of

LOCK_TIMEOUT = 300  # automatic updates hold the package manager's lock, especially on a new host


def main() -> None:
    module = AnsibleModule({"path": {"type": "path", "required": True}}, supports_check_mode=True)
    path = module.params["path"]
    package = format_of(path)
    changed = not package.is_installed(path)
    deadline = time.monotonic() + LOCK_TIMEOUT
    while changed and not module.check_mode:
        code, output = run(*package.install, path)
        if code == 0:
            break
        if not re.search(r"\block(ed)?\b", output) or time.monotonic() > deadline:
            module.fail_json(msg="The package could not be installed: " + output)
        time.sleep(2)
    module.exit_json(changed=changed)


if __name__ == "__main__":
    main()
