#!/usr/bin/python

DOCUMENTATION = """
module: request_info
short_description: Require that this host gets a response from one of several URLs
description: Fails if no URL responds with status 200 in time, and warns about the others if one does. It stores nothing on the host.
author: QuorumKV maintainers
options:
  urls: {description: The URLs., type: list, elements: str, required: true}
  ca: {description: The text of the CA file. Without it the requests use plain HTTP., type: str}
  identity: {description: The text of a client certificate and its key., type: str}
  wait: {description: Seconds for which to repeat the requests., type: int, required: true}
  advice: {description: The message for a failure., type: str, required: true}
"""

import ssl
import tempfile
import time
from typing import List, Optional

from ansible.module_utils.basic import AnsibleModule

from ..module_utils.https import RequestFailed, get, tls_context


def errors_of(urls: List[str], context: Optional[ssl.SSLContext]) -> List[str]:
    errors = []
    for url in urls:
        try:
            get(url, context)
        except RequestFailed as error:
            errors.append(str(error))
    return errors


def context_of(ca: str, identity: Optional[str]) -> ssl.SSLContext:
    if not identity:
        return tls_context(ca)
    with tempfile.TemporaryFile("w", dir="/run") as file:  # has no name, and is in memory
        file.write(identity)
        file.flush()
        return tls_context(ca, "/proc/self/fd/%d" % file.fileno())


def main() -> None:
    module = AnsibleModule({
        "urls": {"type": "list", "elements": "str", "required": True},
        "ca": {},
        "identity": {"no_log": True},
        "wait": {"type": "int", "required": True},
        "advice": {"required": True},
    })
    urls, deadline = module.params["urls"], time.monotonic() + module.params["wait"]
    context = context_of(module.params["ca"], module.params["identity"]) if module.params["ca"] else None
    errors = errors_of(urls, context)
    while len(errors) == len(urls):
        if time.monotonic() > deadline:
            module.fail_json(msg=module.params["advice"], details=errors)
        time.sleep(1)
        errors = errors_of(urls, context)
    for error in errors:
        module.warn("No response from " + error)
    module.exit_json(changed=False)


if __name__ == "__main__":
    main()
