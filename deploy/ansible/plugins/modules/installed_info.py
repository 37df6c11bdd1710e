#!/usr/bin/python

DOCUMENTATION = """
module: installed_info
short_description: Report the package version, the certificates and the CRL that a host has
description: Gathers what the action newer_state compares with the workstation's files. It changes nothing, and reads no private key.
author: QuorumKV maintainers
options:
  files: {description: The paths to read. Each key is the name of the file on the workstation., type: dict, required: true}
"""

import base64
import os
import platform
from pathlib import Path

from ansible.module_utils.basic import AnsibleModule

from ..module_utils.package import Deb, Rpm


def package_pattern() -> str:
    cpu = platform.machine()
    if os.path.exists("/etc/debian_version"):
        return "quorumkv_*_%s.deb" % {"x86_64": "amd64", "aarch64": "arm64"}.get(cpu, cpu)
    return "quorumkv-*.%s.rpm" % cpu


def main() -> None:
    module = AnsibleModule({"files": {"type": "dict", "required": True}}, supports_check_mode=True)
    module.exit_json(
        package_pattern=package_pattern(),
        versions={".deb": Deb.installed_version(), ".rpm": Rpm.installed_version()},
        files={name: {"path": path, "content": base64.b64encode(Path(path).read_bytes()).decode()}
               for name, path in module.params["files"].items() if os.path.isfile(path)},
    )


if __name__ == "__main__":
    main()
