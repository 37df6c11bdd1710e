"""Tests of the run lock."""

import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

from plugins.plugin_utils.lease import Holder, acquire, claim_command, parse_holder


class Acquire(unittest.TestCase):
    def result(self, *holders):
        return acquire("ours", iter(holders).__next__, pause=lambda _: None).run

    def test_a_renewed_lease_refuses(self):
        self.assertEqual("other", self.result(Holder("other", 60, ""), Holder("other", 60, ""), Holder("other", 70, "")))

    def test_a_dead_run_is_waited_for(self):
        self.assertEqual("ours", self.result(Holder("other", 60, ""), Holder("other", 60, ""), Holder("ours", 120, "")))


@unittest.skipUnless(shutil.which("flock") and Path("/proc/uptime").exists(), "the script is for Linux hosts")
class Script(unittest.TestCase):
    def test_only_the_holder_renews_and_releases(self):
        with tempfile.TemporaryDirectory() as directory:
            def claim(run, seconds):
                command = claim_command(run, seconds, f"it's $({run}) %s", directory + "/lock")
                holder = parse_holder(subprocess.run(command, shell=True, capture_output=True, text=True, check=True).stdout)
                self.assertEqual(f"it's $({holder.run}) %s", holder.owner)
                return holder.run

            steps = [("a", 600), ("b", 600), ("b", 0), ("b", 600), ("a", 0), ("b", 600), ("a", 600)]
            self.assertEqual("aaaaabb", "".join(claim(*step) for step in steps))
