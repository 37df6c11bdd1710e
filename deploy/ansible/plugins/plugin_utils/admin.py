"""The base of the actions that run on the workstation, which alone has the CA and the administrator's key."""

import hashlib
import json
import os
import shlex
import subprocess
import time
from pathlib import Path
from typing import Any, Callable, Iterator, Mapping, Optional, Union, cast

from ansible.errors import AnsibleError
from ansible.plugins.action import ActionBase

from .facts import Admin, Json, Member
from .lease import holds_majority

COMMAND_TIMEOUT = 60


class Failure(Exception):
    """Fails the task. Each argument is a line of the message."""


def quorumctl(program: str, *argv: Union[str, Path], timeout: Optional[int] = COMMAND_TIMEOUT) -> subprocess.CompletedProcess[str]:
    # The playbook may run in the admin shell of another cluster.
    environment = {name: value for name, value in os.environ.items() if not name.startswith(("ETCDCTL_", "QUORUMCTL_"))}
    try:
        return subprocess.run([program, *argv], env=environment, stdin=subprocess.DEVNULL, capture_output=True, text=True,
                              timeout=timeout, check=False)
    except subprocess.TimeoutExpired as expired:
        return subprocess.CompletedProcess(argv, 1, "", str(expired))


def flags(options: Union[str, list[object]]) -> list[str]:
    """Returns the words of a variable that has flags for quorumctl, as a list or as in a shell."""
    try:
        return shlex.split(options) if isinstance(options, str) else [str(option) for option in options]
    except ValueError as error:
        raise Failure(f"The options `{options}` cannot be split into words: {error}.") from error


def issue(program: str, directory: Path, *command: str) -> None:
    """Runs a subcommand of quorumctl cert."""
    done = quorumctl(program, "cert", *command, "--dir", directory)
    if done.returncode != 0:
        raise Failure(f"`quorumctl cert {shlex.join(command)}` failed.", *done.stderr.splitlines())


def show_certificates(program: str, path: Path, *others: Path) -> list[Json]:
    """Returns the entries of quorumctl cert show, or none if the path does not exist."""
    if not path.exists():
        return []
    shown = quorumctl(program, "cert", "show", "--write-out=json", path, *others)
    if not shown.stdout:
        raise Failure(*shown.stderr.splitlines())
    return cast(list[Json], json.loads(shown.stdout))


def checksum(path: Path) -> str:
    digest = hashlib.sha256()
    with open(path, "rb") as file:
        while block := file.read(1 << 20):
            digest.update(block)
    return digest.hexdigest()


def write_atomically(path: Path, content: bytes, mode: int) -> None:
    path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
    temporary = path.with_name(f".{path.name}.{os.getpid()}")
    with open(temporary, "wb") as file:
        temporary.chmod(mode)
        file.write(content)
        file.flush()
        os.fsync(file.fileno())
    temporary.replace(path)


def attempts(seconds: int) -> Iterator[None]:
    """Yields at once, and then every second until the time is over."""
    deadline = time.monotonic() + seconds
    yield
    while time.monotonic() < deadline:
        time.sleep(1)
        yield


class AdminAction(ActionBase):
    """A subclass has ARGUMENTS, which is an argument spec, and the method act, which takes those arguments and returns the result."""

    act: Callable[..., Mapping[str, object]]
    _requires_connection = False

    def run(self, tmp: None = None, task_vars: Optional[Json] = None) -> Mapping[str, object]:
        super().run(tmp, task_vars)
        self._variables = task_vars or {}
        try:
            return self.act(**self.validate_argument_spec(self.ARGUMENTS)[1])
        except Failure as failure:
            return {"failed": True, "msg": failure.args[0], "details": list(failure.args[1:]), "_ansible_verbose_always": True}
        except OSError as error:
            return {"failed": True, "msg": f"On the workstation: {error}"}

    def variable(self, name: str) -> Any:
        return self._templar.template(self._variables[name])

    def require_lock(self) -> None:
        if not self._variables["ansible_check_mode"] and not holds_majority(self._variables["groups"]["quorumkv"]):
            raise Failure("This run does not hold the lock on a majority of the members' hosts, so another run may be in progress.",
                          "Check the connections to the hosts, and run the playbook again.")

    def client(self, members: list[Member], timeout: Optional[int] = COMMAND_TIMEOUT) -> Callable[..., subprocess.CompletedProcess[str]]:
        """Returns a function that runs quorumctl as root, with these members as its endpoints."""
        admin: Admin = self.variable("quorumkv_admin")
        tls = Path(admin["dir"], "tls")
        return lambda *argv: quorumctl(admin["program"], *argv, "--endpoints", ",".join(m["client_url"] for m in members),
                                       "--cacert", Path(admin["trust_dir"], "ca.crt"),
                                       "--cert", tls / "client-root.crt", "--key", tls / "client-root.key", timeout=timeout)


class HostAction(AdminAction):
    """An action that also runs commands on the current host, with the task's connection and privilege escalation."""

    _requires_connection = True

    def on_host(self, command: str) -> str:
        """Returns the output of a shell command that has succeeded."""
        done = self._low_level_execute_command(command)
        if done["rc"] != 0:
            raise AnsibleError(f"exit code {done['rc']}: {done['stdout']}{done['stderr']}".strip())
        return str(done["stdout"])
