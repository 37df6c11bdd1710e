"""Commands and options that the operator copies into a shell."""

import json
import re
import shlex
from pathlib import Path
from typing import Union

from ansible.utils.display import Display


def print_commands(title: str, commands: list[str]) -> None:
    """Prints them as plain text. Ansible shows a task's result as JSON, whose escapes would change the quoting."""
    if commands:
        Display().display("\n  ".join([title, *commands]))


def literal(text: str) -> str:
    """Returns YAML for a string in which Ansible evaluates no template."""
    return '!unsafe "' + "".join(c if c.isprintable() and c not in '"\\' else f"\\U{ord(c):08x}" for c in text) + '"'


def extra_variable(name: str, value: Union[str, list[str]]) -> str:
    """Returns the option that sets a variable. Its short form ends a value at a space, and joins a list with commas."""
    items = [value] if isinstance(value, str) else value
    if all(re.fullmatch(r"[\w.@-]+", item) for item in items):
        return f"-e {name}={','.join(items)}"
    text = literal(value) if isinstance(value, str) else f"[{', '.join(map(literal, value))}]"
    return "-e " + shlex.quote(f"{{{name}: {text}}}")


def fetch_command(ansible: list[str], source: str, target: Path) -> str:
    """Returns the command that copies a host's file. `ansible` is the start of an ad hoc command for that host."""
    return shlex.join([*ansible, "--become", "-m", "fetch", "-a", json.dumps({"flat": True, "src": source, "dest": str(target)})])
