"""Processes that keep a task's connection and privilege escalation, and outlive the task, but not the run of ansible-playbook."""

import multiprocessing
import os
import signal
from contextlib import suppress
from pathlib import Path
from typing import Callable

from ansible import constants
from ansible.utils.display import Display


def run_directory() -> Path:
    """Returns the private directory that Ansible creates for a run, under a random name, and deletes afterwards."""
    return Path(constants.DEFAULT_LOCAL_TMP)


def detach(work: Callable[[Callable[[], bool]], None]) -> None:
    """Calls `work` in a new process, with a function that tells whether the run continues. Call it before the task uses its connection.

    The process has a session of its own, so that it can still clean up after Ctrl-C, or after the run's process group was killed.
    """
    playbook = (multiprocessing.parent_process() or multiprocessing.current_process()).pid or os.getpid()

    def run_continues() -> bool:
        with suppress(ProcessLookupError):
            os.kill(playbook, 0)
            return run_directory().exists()
        return False

    if os.fork():
        return
    try:
        os.setsid()
        null = os.open(os.devnull, os.O_RDWR)
        for descriptor in os.listdir("/dev/fd"):  # a reader of the run's output must not wait for this process
            os.dup2(null, int(descriptor))
        Display().verbosity = 0  # messages go through a thread that the fork has left behind
        work(run_continues)
    finally:
        signal.signal(signal.SIGTERM, signal.SIG_IGN)
        with suppress(OSError):
            os.killpg(os.getpid(), signal.SIGTERM)  # an ssh client that hangs
        os._exit(0)


def within(seconds: int, call: Callable[[], object]) -> str:
    """Returns why a call has failed or was ended, or "". It is only for detached processes, because it uses SIGALRM."""
    def expire(*_: object) -> None:
        raise RuntimeError("timed out")

    signal.signal(signal.SIGALRM, expire)
    signal.alarm(seconds)
    try:
        call()
        return ""
    except Exception as error:  # each connection plugin has its own
        return str(error) or repr(error)
    finally:
        signal.alarm(0)
