"""Tests of the configuration of the proxy and the backup, and of the evidence that they work."""

import json
import unittest
from datetime import date, timedelta
from pathlib import Path
from unittest.mock import patch

from plugins.action.due_certificates import due_lines
from plugins.filter.inventory import backup_problems, haproxy_servers
from plugins.modules.address_info import describe
from plugins.modules.backup_info import problem_of


class Proxy(unittest.TestCase):
    def test_each_kind_of_name(self):
        members = [{"name": host, "client_host": host, "client_address": host + ":2379", "metrics_port": 2381} for host in ("a", "b", "10.0.0.3")]
        names = {"a": {"dns": "a.test", "addresses": ["10.0.0.1"]}, "b": {"dns": "", "addresses": ["10.0.0.2"]}}
        config = haproxy_servers(Path("../haproxy/haproxy.cfg").read_text(), members, names)
        self.assertIn("server a a.test:2379 check port 2381 init-addr libc,none resolvers dns", config)
        self.assertIn("server b b:2379 check port 2381 init-addr libc,none # 10.0.0.2\n", config)
        self.assertIn("server 10.0.0.3 10.0.0.3:2379 check port 2381\n", config)
        self.assertIn("\nresolvers dns\n", config)

    def test_only_names_in_dns_are_followed(self):
        for known, want in [
            ({("kv1",), ("kv1", "--service=files"), ("kv1.b.", "--service=dns")}, ""),
            ({("kv1",), ("kv1.b.", "--service=dns"), ("kv1.", "--service=dns")}, "kv1.b"),
            ({("kv1",)}, ""),
            (set(), "kv1"),
        ]:
            with patch("plugins.modules.address_info.look_up", lambda *query: ["10.0.0.1"] if query in known else []):
                self.assertEqual(want, describe("kv1", ["a", "b."])["dns"], known)


class Backup(unittest.TestCase):
    def test_only_the_running_process_counts(self):
        for code, cluster, until, works in [
            (0, "a", "1970-01-01T00:01:41.5Z", True),
            (0, "a", "1970-01-01T00:01:39Z", False),
            (0, "a", "1970-01-01T05:31:39+05:30", False),
            (0, "a", "1969-12-31T20:31:41-03:30", True),
            (0, "b", "1970-01-01T00:01:41Z", False),
            (1, "a", "1970-01-01T00:01:41Z", False),
        ]:
            output = "Warning: {\n" + json.dumps({"clusters": [{"id": cluster, "complete_until": until}]}) + "\nWarning"
            self.assertEqual(works, problem_of(code, output, "a".zfill(16), 100) is None, output)

    def test_environment(self):
        self.assertEqual([], backup_problems({"BACKUP_TO": 'a "b" $c\\', "N": 1}))
        self.assertEqual(3, len(backup_problems({"A": "secret\n", "B": "\t", "C=D": ""})))
        self.assertNotIn("secret", backup_problems({"A": "secret\n"})[0])


class DueCertificates(unittest.TestCase):
    def test_revoked_ones_are_left_out(self):
        def files(days, *problems):
            entry = {"file": "client-shop.crt", "not_after": str(date.today() + timedelta(days)), "problems": problems}
            return "client-shop.crt" in "".join(due_lines([entry, {"file": "ca.key"}], 90))

        self.assertEqual([True, True, False, False], [files(3), files(-1, "it expired"), files(3, "it is revoked in"), files(91)])

    def test_the_last_record_stands_in_for_a_file_that_was_moved(self):
        def entry(file, days, *problems):
            return {"file": file, "name": "shop", "ca_file": "tls/ca.crt", "not_after": str(date.today() + timedelta(days)), "problems": problems}

        def warned(*entries):
            return [line.split()[1] for line in due_lines(list(entries), 90) if line.startswith("WARNING")]

        due = entry("tls/issued/1.crt", 3)
        self.assertEqual(["tls/issued/1.crt"], warned(due, entry("tls/issued/0.crt", 2)))
        self.assertEqual(["tls/client-shop.crt"], warned(due, entry("tls/client-shop.crt", 3)))
        self.assertEqual([], warned(entry("tls/issued/2.crt", 365), due))
        self.assertEqual([], warned(entry("tls/client-shop.crt", 365), due))
        self.assertEqual([], warned(entry("tls/issued/1.crt", 3, "it is revoked in"), entry("tls/issued/0.crt", -1, "it expired")))
