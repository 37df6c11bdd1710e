"""Returns the `checksum` of a restore's source if that is a file, so that a repeated run notices another snapshot under the same name.

With a `host` in the request, the file is on the host to which the task is delegated. restore_source reports a source that cannot be read.
"""

import re
import shlex
from contextlib import suppress
from pathlib import Path

from ansible.errors import AnsibleError

from ..plugin_utils.admin import HostAction, checksum
from ..plugin_utils.facts import Json


class ActionModule(HostAction):
    ARGUMENTS = {"request": {"type": "dict", "required": True}}

    def act(self, request: Json) -> Json:
        source, found = request["source"], ""
        with suppress(AnsibleError, OSError):
            if request["host"]:
                output = self.on_host(f"test -f {shlex.quote(source)} && sha256sum <{shlex.quote(source)}")
                found = "".join(re.findall(r"\b[0-9a-f]{64}\b", output))
            elif Path(source).expanduser().is_file():
                found = checksum(Path(source).expanduser())
        return {"checksum": found}
