"""Tests of the decisions about a member's certificates, health and configuration."""

import json
import unittest
from datetime import date, timedelta
from pathlib import Path
from subprocess import CompletedProcess

from ansible.errors import AnsibleFilterError

from plugins.action.certificates import due_commands
from plugins.action.member_health import health
from plugins.filter.inventory import url_host
from plugins.modules.host_info import setting
from plugins.modules.member_config import redact, render, without_first_start
from plugins.plugin_utils.admin import Failure


def certificate(file, days, **fields):
    return {"file": file, "key_file": "key", "not_after": str(date.today() + timedelta(days)), "hosts": ["a"], **fields}


def commands(*entries):
    return due_commands(Path("tls"), entries, [{"name": "kv1", "hosts": ["a"]}], [], 90)


class Certificates(unittest.TestCase):
    CA = certificate("ca.crt", 3000)

    def test_only_what_is_due_is_issued(self):
        self.assertEqual([["init"], ["member", "kv1", "a"]], commands())
        self.assertEqual([], commands(self.CA, certificate("kv1.crt", 92)))
        self.assertEqual([["member", "kv1", "a"]], commands(self.CA, certificate("kv1.crt", 89)))
        self.assertEqual([["member", "kv1", "a"]], commands(self.CA, certificate("kv1.crt", -1, problems=["expired"])))
        self.assertEqual([["member", "kv1", "a", "b"]], commands(self.CA, certificate("kv1.crt", 300, hosts=["b"])))

    def test_a_revoked_certificate_is_not_renewed(self):
        self.assertRaises(Failure, commands, self.CA, certificate("kv1.crt", 30, problems=["revoked"]))

    def test_hosts_of_urls(self):
        self.assertEqual("::1", url_host("https://[::1]:2379"))
        self.assertRaisesRegex(AnsibleFilterError, "https://HOST:PORT", url_host, "kv1:2379")


class Health(unittest.TestCase):
    def test_states(self):
        for leader, fields, observer, want in [
            ("kv2", {}, False, True),
            ("", {}, False, False),
            ("kv2", {"keepsUp": False}, False, False),
            ("kv2", {"votes": False}, False, False),
            ("kv2", {"votes": False}, True, True),
            ("kv2", {"name": "kv2"}, False, False),
        ]:
            own = {"name": "kv1", "id": "1", "keepsUp": True, "votes": True, "leads": False, **fields}
            status = json.dumps({"self": "kv1", "leader": leader, "cluster": "a", "headline": "", "members": [own]})
            self.assertEqual(want, health(CompletedProcess([], 0, status), observer)["healthy"], status)

    def test_no_response(self):
        self.assertFalse(health(CompletedProcess([], 1, "", "refused"), False)["healthy"])


class Configuration(unittest.TestCase):
    def test_join_needs_no_restart_but_a_setting_does(self):
        started = without_first_start(render({"initial-cluster": "a", "initial-cluster-token": "b"}))
        self.assertEqual(started, without_first_start(render({"join": "c"})))
        self.assertNotEqual(started, without_first_start(render({"join": "c", "pre-vote": False})))

    def test_values_stay_text(self):
        self.assertEqual("/my data #1", setting(render({"data-dir": "/my data #1"}), "data-dir"))
        self.assertEqual("", setting(render({"zone": "a\nname: b"}), "name"))

    def test_the_token_is_hidden(self):
        for text in 'drills-token: "sesame"', "Drills_Token: sesame", "drills-token: >-\n  sesame", "drills-token:\n\n  sesame":
            self.assertRegex(redact(text + "\nzone: a\n"), r"^\S+ \(hidden\)\nzone: a\n$")
