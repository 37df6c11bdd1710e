"""Tests of what every play must declare."""

import unittest
from pathlib import Path

import yaml


class Plays(unittest.TestCase):
    def test_ansible_cfg_cannot_change_the_strategy(self):
        plays = [play for path in Path("playbooks").rglob("*.yml") for play in yaml.safe_load(path.read_bytes()) if "hosts" in play]
        self.assertEqual({"linear"}, {play.get("strategy") for play in plays})
