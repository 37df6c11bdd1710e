"""Takes the run lock on the current host, and fails if another run has it. A detached process renews it, and releases it when the run ends.

A host that cannot be reached is left to the filter cluster_plan. No action changes the cluster without the locks of a majority.
"""

import os
import platform
import time
from typing import Callable

from ansible.errors import AnsibleError

from ..plugin_utils.admin import Failure, HostAction
from ..plugin_utils.background import detach, run_directory, within
from ..plugin_utils.facts import Json
from ..plugin_utils.lease import LEASE_SECONDS, RENEW_SECONDS, Holder, acquire, claim_command, parse_holder, renewal_file


class ActionModule(HostAction):
    ARGUMENTS: Json = {}

    def act(self) -> Json:
        self.renewed = renewal_file(self.variable("inventory_hostname"))
        if self._task.check_mode or self.renewed.exists():  # one playbook may import another
            return {}
        self.run_id = run_directory().name
        self.owner = f"{os.environ.get('USER') or os.getuid()} on {platform.node()}, since {time.strftime('%F %T UTC', time.gmtime())}"
        detach(self.keep)
        try:
            holder = acquire(self.run_id, lambda: self.claim(LEASE_SECONDS))
        except AnsibleError as error:
            return {"msg": f"Not locked: {error}"}
        if holder.run != self.run_id:
            raise Failure(f"Another run is in progress: {holder.owner}.", "Nothing was changed. Run the playbook again when that run has ended.")
        self.renewed.touch()
        return {}

    def claim(self, seconds: int) -> Holder:
        output = self.on_host(claim_command(self.run_id, seconds, self.owner))
        holder = parse_holder(output)
        if not holder:
            raise AnsibleError(output)
        return holder

    def renew(self) -> None:
        if self.claim(LEASE_SECONDS).run == self.run_id:
            self.renewed.touch()

    def keep(self, run_continues: Callable[[], bool]) -> None:
        tried = 0.0  # by the wall clock, which also counts the time for which the workstation is suspended
        while run_continues():
            if not tried and self.renewed.exists():
                tried = time.time()
            if tried and abs(time.time() - tried) >= RENEW_SECONDS:
                within(2 * RENEW_SECONDS, self.renew)
                tried = time.time()
            time.sleep(0.2)
        if tried:
            within(2 * RENEW_SECONDS, lambda: self.claim(0))
