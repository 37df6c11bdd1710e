#!/usr/bin/python

DOCUMENTATION = """
module: address_info
short_description: Report how this host resolves the members' names
description: It changes nothing, and leaves IP addresses out of the result.
author: QuorumKV maintainers
options:
  hosts: {description: Host names or IP addresses., type: list, elements: str, required: true}
"""

RETURN = """
names:
  description: For each name, its C(addresses), and as C(dns) the absolute name to ask a DNS server for, unless the addresses have another source.
  type: dict
  returned: always
"""

import ipaddress
import re
from typing import Any, Dict, List

from ansible.module_utils.basic import AnsibleModule

from ..module_utils.host import read, run


def look_up(name: str, *options: str) -> List[str]:
    return sorted(set(re.findall(r"(?m)^(\S+) +STREAM", run("getent", *options, "ahosts", "--", name)[1])))


def is_address(host: str) -> bool:
    try:
        ipaddress.ip_address(host)
        return True
    except ValueError:
        return False


def describe(name: str, domains: List[str]) -> Dict[str, Any]:
    """HAProxy's resolver knows neither /etc/hosts nor search domains."""
    addresses, bare = look_up(name), name.rstrip(".")
    if not addresses:
        return {"addresses": [], "dns": bare}
    searched = [bare + "." + domain.strip(".") for domain in domains if domain != "." and not name.endswith(".")]
    candidates = [] if look_up(name, "--service=files") else [bare] + searched if "." in bare else searched + [bare]
    return {"addresses": addresses, "dns": next((c for c in candidates if look_up(c + ".", "--service=dns")), "")}


def main() -> None:
    module = AnsibleModule({"hosts": {"type": "list", "elements": "str", "required": True}}, supports_check_mode=True)
    lines = re.findall(r"(?m)^(?:search|domain)[ \t]+(.*)", read("/etc/resolv.conf"))
    domains = lines[-1].split() if lines else []
    module.exit_json(names={host: describe(host, domains) for host in module.params["hosts"] if not is_address(host)})


if __name__ == "__main__":
    main()
