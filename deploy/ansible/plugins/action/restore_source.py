"""Runs quorumctl snapshot restore, which verifies the source and only reads it. Returns an archive on the workstation for each member.

With a `host` in the request, the command runs on the host to which the task is delegated. The archives are deleted when the run ends.
"""

import json
import os
import re
import shlex
import shutil
import subprocess
import time
from contextlib import suppress
from pathlib import Path
from typing import Callable

from ansible.errors import AnsibleError

from ..plugin_utils.admin import Failure, HostAction, flags
from ..plugin_utils.background import detach, run_directory
from ..plugin_utils.facts import Admin, Json

Shell = Callable[[str], str]


def restore_arguments(request: Json, initial_cluster: str, directory: str) -> list[str]:
    until = [f"--time={request['time']}"] if request["time"] else []
    source = request["source"] if request["host"] else os.path.expanduser(request["source"])
    return ["snapshot", "restore", *flags(request["options"]), *until, f"--initial-cluster={initial_cluster}", f"--data-dir={directory}",
            "--write-out=json", "--", source]


def summary(result: Json) -> list[str]:
    chain = result.get("chain", {})
    written = f", written at {chain['lastTime']}" if "lastTime" in chain else ""
    return [f"The source is intact. It has {result['keys']} keys at revision {chain.get('lastRevision') or result['snapshot']['revision']}{written}.",
            f"The restored cluster {result['clusterID']} starts at revision {result['revision']}.",
            *(f"WARNING: {warning}" for warning in result.get("warnings", []))]


def on_workstation(command: str) -> str:
    done = subprocess.run(command, shell=True, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise AnsibleError(done.stdout + done.stderr)
    return done.stdout


def restore_into(scratch: str, shell: Shell, program: str, request: Json, initial_cluster: str) -> Json:
    """Leaves NAME.tar.gz for each member in the directory `scratch`."""
    here = shlex.quote(scratch)
    restore = shlex.join([program, *restore_arguments(request, initial_cluster, scratch + "/restored")])
    # A remote command may have a terminal, which would mix both outputs.
    output = shell(f"umask 077; rm -rf {here} && mkdir {here} && if {restore} >{here}/result 2>{here}/errors; "
                   f"then cat {here}/result; else cat {here}/errors; exit 1; fi")
    result: Json = json.JSONDecoder().raw_decode(output, output.index("{"))[0]
    for member in result["members"]:
        folder, archive = shlex.quote(member["folder"]), shlex.quote(f"{scratch}/{member['name']}.tar")
        shell(f"COPYFILE_DISABLE=1 tar -cf {archive} -C {folder} . && rm -r {folder} && gzip -1 {archive}")
    return result


class ActionModule(HostAction):
    ARGUMENTS = {"request": {"type": "dict", "required": True}, "initial_cluster": {"required": True}}

    def act(self, request: Json, initial_cluster: str) -> Json:
        admin: Admin = self.variable("quorumkv_admin")
        archives = run_directory() / "restore"

        def delete_afterwards(run_continues: Callable[[], bool]) -> None:  # a run that is killed leaves its directory behind
            while run_continues():
                time.sleep(0.5)
            shutil.rmtree(archives, ignore_errors=True)

        detach(delete_afterwards)
        try:
            if request["host"]:
                scratch = "/var/cache/quorumkv-restore-" + re.sub(r"(?a)\W", "_", admin["cluster"])
                result = self.restore_on_host(scratch, archives, request, initial_cluster)
            else:
                result = restore_into(str(archives), on_workstation, admin["program"], request, initial_cluster)
        except AnsibleError as error:
            raise Failure(f"{request['source']} cannot be restored on {request['host'] or 'the workstation'}. No member was changed.",
                          *error.message.splitlines()) from error
        return {"cluster_id": result["clusterID"], "summary": summary(result),
                "archives": {member["name"]: f"{archives}/{member['name']}.tar.gz" for member in result["members"]}}

    def restore_on_host(self, scratch: str, archives: Path, request: Json, initial_cluster: str) -> Json:
        """The module fetch would read each archive into memory if it used privilege escalation, so the ssh user gets the files instead."""
        self.on_host("command -v quorumctl || { echo 'Install the package on that host, or copy the source to the workstation.'; exit 1; }")
        try:
            result = restore_into(scratch, self.on_host, "quorumctl", request, initial_cluster)
            user = self._low_level_execute_command("id -u", sudoable=False)["stdout"].split()[-1]
            self.on_host(shlex.join(["chown", "-R", user, scratch]))
            archives.mkdir(mode=0o700, exist_ok=True)
            for member in result["members"]:
                self._connection.fetch_file(f"{scratch}/{member['name']}.tar.gz", f"{archives}/{member['name']}.tar.gz")
            return result
        finally:
            with suppress(AnsibleError):
                self.on_host(shlex.join(["rm", "-rf", scratch]))
