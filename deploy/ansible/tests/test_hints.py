"""Runs the commands that the playbooks print, and the admin shell's script, in a shell."""

import json
import os
import re
import shlex
import subprocess
import tempfile
import unittest
from pathlib import Path
from unittest.mock import patch

import jinja2

from plugins.action.newer_state import Directory
from plugins.action.rotation import application_problems
from plugins.plugin_utils.hints import extra_variable
from plugins.plugin_utils.rotation import Directories

AWKWARD = "it's \"a\" $(touch ran) b=c, \\d"


class Hints(unittest.TestCase):
    def setUp(self) -> None:
        scratch = tempfile.TemporaryDirectory()
        self.addCleanup(scratch.cleanup)
        self.top = Path(scratch.name)
        (self.top / "hosts").write_text("kv1 ansible_connection=local ansible_become=false ansible_python_interpreter=python3\n")

    def shell(self, command: str, **variables: str) -> str:
        done = subprocess.run(["sh", "-ec", command], cwd=self.top, env=dict(os.environ, **variables), stdin=subprocess.DEVNULL,
                              capture_output=True, text=True, check=False)
        self.assertEqual(0, done.returncode, f"{command}\n{done.stdout}{done.stderr}")
        self.assertFalse((self.top / "ran").exists(), command)
        return done.stdout

    def test_fetch_a_newer_file(self) -> None:
        source = self.top / f"{AWKWARD}.crt"
        source.write_text("newer")
        directory = Directory.__new__(Directory)
        directory.path = self.top / AWKWARD
        self.shell("\n".join(directory.recovery("ca.crt", [], str(source), ["ansible", "--inventory=hosts", "kv1"])))
        self.assertEqual("newer", (directory.path / "ca.crt").read_text())

    def test_variables_keep_their_values(self) -> None:
        names = sorted([AWKWARD, "{{ 1 + 1 }}", "two\nlines"])
        with patch("plugins.plugin_utils.hints.Display") as display:
            application_problems({name: {"file": "f"} for name in names}, {}, [], [], Directories(self.top))
        moved = display().display.call_args.args[0].splitlines()[-1]
        options = [moved, extra_variable("cluster", "my cluster"), extra_variable("plain", ["a", "b"])]
        output = self.shell("ansible --inventory=hosts kv1 -m debug -a 'msg={{[quorumkv_moved,cluster,plain]}}' " + " ".join(options))
        self.assertEqual([names, "my cluster", "a,b"], json.loads(output.partition("=>")[2])["msg"])

    def test_the_admin_shell_keeps_no_setting_of_another_cluster(self) -> None:
        section = Path("../../docs/reference/quorumctl.md").read_text().partition("## Global flags")[2].partition("\n## ")[0]
        flags = set(re.findall(r"(?m)^- `(?:-\w, )?--([\w-]+)", section))
        harmless = {flag for flag in flags if re.search("timeout|keepalive|bytes|^(debug|hex|write-out)$", flag)}
        inherited = {prefix + flag.upper().replace("-", "_"): "stale" for flag in flags - harmless for prefix in ("ETCDCTL_", "QUORUMCTL_")}
        self.assertIn("ETCDCTL_DISCOVERY_SRV", inherited)

        templates = jinja2.Environment(trim_blocks=True)
        templates.filters.update(quote=shlex.quote, dirname=os.path.dirname)
        script = templates.from_string(Path("roles/member/templates/admin.sh.j2").read_text()).render(
            quorumkv_admin={"dir": AWKWARD, "program": "/bin/quorumctl"}, quorumkv_tls=AWKWARD, quorumkv_endpoints="https://kv1:2379")
        self.assertEqual([], re.findall(r"(?m)^\w+(?==stale$)", self.shell(script + "\nenv", **inherited)))
