"""Tests of the decisions of a restore, and of how it replaces a member's data."""

import os
import tempfile
import unittest
from pathlib import Path
from unittest.mock import patch

from plugins.action.restore_source import restore_arguments
from plugins.filter.restore import restore_plan
from plugins.modules import restored_data
from tests.test_plan import BARE, ETCD, MEMBER, NAMES, OTHER, RECORDED, UNREACHABLE, member

REQUEST = {"source": "backup.db", "host": "", "time": "", "options": []}
BEGUN = dict(RECORDED, restore={"request": REQUEST, "id": OTHER})
PLACED = dict(BEGUN, id=OTHER)
COPIED = dict(MEMBER, cluster_id=OTHER)


def plan(hosts, record, ca=("CA",), **request):
    admin = {"cluster": "production", "dir": "/admin", "record": record, "ca_names": list(ca), "accepted_cas": [list(ca)],
             "ca_checksum": "sum"}
    hosts = [{"has_files": host.get("has_data"), **host} for host in hosts]
    return restore_plan([member(name) for name in NAMES], hosts, admin, dict(REQUEST, **request), NAMES)


class Plan(unittest.TestCase):
    def test_refusals(self):
        for text, result in [
            ("split brain", plan([MEMBER, MEMBER, UNREACHABLE], RECORDED)),
            ("etcd's data", plan([BARE, BARE, ETCD], {})),
            ("another CA", plan([MEMBER] * 3, RECORDED, ca=["other"])),
            ("quorumkv_restore_from", plan([BARE] * 3, {}, source="")),
            ("not in the inventory", plan([BARE] * 3, {}, host="other")),
            ("no time of day", plan([BARE] * 3, {}, time="2026-12-18")),
        ]:
            self.assertIn(text, " ".join(result["problems"]))

    def test_what_is_kept_and_what_needs_a_confirmation(self):
        for case, result, placed, replaced in [
            ("bare hosts", plan([BARE] * 3, RECORDED), False, 0),
            ("files without an identity", plan([BARE, BARE, dict(BARE, has_files=True)], RECORDED), False, 1),
            ("a finished restore", plan([COPIED] * 3, {"id": OTHER}), False, 3),
            ("interrupted while it replaced the data", plan([COPIED, MEMBER, BARE], BEGUN), False, 1),
            ("started by hand after that", plan([dict(COPIED, active=True)] * 3, BEGUN), False, 3),
            ("interrupted later", plan([COPIED] * 3, PLACED), True, 3),
            ("another request after that", plan([COPIED] * 3, PLACED, time="16:30"), False, 3),
            ("a host was lost after that", plan([COPIED, COPIED, BARE], PLACED), False, 2),
        ]:
            self.assertEqual((placed, replaced), (result["placed"], len(result["replaces"])), case)

    def test_an_adopted_cluster_does_not_become_a_created_one(self):
        self.assertIn("bootstrap", plan([BARE] * 3, {}, ca=[])["record"])
        self.assertNotIn("bootstrap", plan([BARE] * 3, {"id": OTHER})["record"])
        self.assertNotIn("bootstrap", plan([MEMBER] * 3, {})["record"])

    def test_the_source_is_never_a_flag(self):
        arguments = restore_arguments(dict(REQUEST, source="-a b", options="--identity 'my key'"), "kv1=url", "/dir")
        self.assertEqual(["--identity", "my key"], arguments[2:4])
        self.assertEqual(["--", "-a b"], arguments[-2:])


class Replace(unittest.TestCase):
    def test_old_data_is_never_deleted(self):
        for mounted in False, True:
            with tempfile.TemporaryDirectory() as top, patch.object(restored_data, "call"), \
                    patch.object(restored_data, "is_mount_point", return_value=mounted):
                data = top + "/data"
                os.mkdir(data)
                aside = []
                for content in "first", "second", "third":
                    os.mkdir(staged := restored_data.beside(data, ".restored"))
                    Path(staged, "identity").write_text(content)
                    aside += restored_data.replace(data, data, "", False)
                self.assertEqual(["first", "second", "third"], [Path(d, "identity").read_text() for d in aside + [data]])
