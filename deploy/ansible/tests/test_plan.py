"""Tests of the decisions to bootstrap, add and replace."""

import itertools
import unittest

from plugins.filter.plan import cluster_plan, membership_plan

OURS, OTHER = "0" + "a" * 15, "b" * 16
NAMES = ["kv1", "kv2", "kv3"]
BEGUN = {"bootstrap": {"initial-cluster": "kv1=kv1:2380,kv2=kv2:2380,kv3=kv3:2380", "initial-cluster-token": "ours"}}
RECORDED = dict(BEGUN, id=OURS)

BARE = {"has_data": False, "has_join": False, "active": False, "cluster_id": "", "bootstrap_token": "", "ca_names": [], "etcd_dirs": [],
        "overrides": [], "checksums": {"ca.crt": None}}
STARTED = dict(BARE, has_data=True, cluster_id=OURS, bootstrap_token="ours", ca_names=["CA"])
MEMBER = dict(STARTED, has_join=True, bootstrap_token="")
UNMOUNTED = dict(MEMBER, has_data=False, cluster_id="")
FOREIGN = dict(STARTED, cluster_id=OTHER, bootstrap_token="other")
ETCD = dict(BARE, etcd_dirs=["/var/lib/etcd"])
UNREACHABLE = {"unreachable": True}


def member(name, keys=()):
    return {"host": name, "name": name, "peer_urls": [name + ":2380"], "given_keys": keys, "other_dirs": [], "observer": False,
            "identity": {"name": name, "data-dir": "/data"}}


def plan(hosts, record, names=NAMES, keys=(), ca=("CA",), adopt="", cluster="production", dirs=(), partial=False):
    members = [dict(member(name, keys), other_dirs=dirs) for name in names]
    admin = {"cluster": cluster, "dir": "/admin", "record": record, "ca_names": list(ca), "accepted_cas": [list(ca)],
             "ca_checksum": "sum"}
    return cluster_plan(members, [{"identity": m["identity"], **host} for m, host in zip(members, hosts)], admin, adopt, partial)


class ClusterPlan(unittest.TestCase):
    def test_every_combination(self):
        for hosts in itertools.product([BARE, STARTED, MEMBER, UNMOUNTED, FOREIGN, ETCD, UNREACHABLE], repeat=3):
            for record, allowed in ({}, [BARE]), (BEGUN, [BARE, STARTED]), (RECORDED, [BARE, STARTED, MEMBER, UNMOUNTED]):
                with self.subTest(hosts=hosts, record=record):
                    is_empty = record is RECORDED and STARTED not in hosts and MEMBER not in hosts
                    proceeds = all(host in allowed for host in hosts) and not is_empty
                    result = plan(hosts, record)
                    self.assertEqual(proceeds, not result["problems"])
                    self.assertEqual(proceeds and record is not RECORDED, result.get("bootstrap", False))
                    if proceeds and record:
                        self.assertEqual(record, result["record"])

    def test_refusals(self):
        for text, result in [
            ("restore a backup", plan([UNMOUNTED] * 3, {})),
            ("There is no CA", plan([MEMBER] * 3, {}, ca=[])),
            ("There is no CA", plan([BARE] * 3, RECORDED, ca=[])),
            ("needs sudo", plan([BARE, BARE, {"failed": True}], {})),
            ("another CA", plan([MEMBER] * 3, RECORDED, ca=["new"])),
            ("The host has CA, and the workstation has old", plan([MEMBER] * 3, RECORDED, ca=["old"])),
            ("quorumkv_adopt=" + OTHER, plan([FOREIGN] * 3, RECORDED)),
            ("kv3 has the data", plan([FOREIGN, FOREIGN, MEMBER], RECORDED, adopt=OTHER)),
            ("Correct quorumkv_adopt", plan([BARE] * 3, {}, adopt=OTHER)),
            ("unfinished bootstrap", plan([STARTED, BARE, BARE], BEGUN, names=["kv1", "kv2", "kv4"])),
            ("cannot have the name root", plan([BARE] * 3, {}, names=["kv1", "kv2", "root"])),
            ("shares its name", plan([BARE] * 3, {}, names=["kv1", "kv2", "kv2"])),
            ("on one line", plan([BARE] * 3, {}, cluster="two\nlines")),
            *[("cannot contain", plan([BARE] * 3, {}, dirs=[d])) for d in ('/a"b', "/a\nb", "/a\\b", "/$HOME")],
            ("Remove force-new-cluster", plan([MEMBER] * 3, RECORDED, keys=["force-new-cluster"])),
            ("does not rename", plan([dict(MEMBER, identity={"name": "old", "data-dir": "/data"})] * 3, RECORDED)),
            ("lower case", plan([BARE] * 3, {}, keys=["Force-New-Cluster"])),
            ("stop the service", plan([MEMBER, MEMBER, dict(UNMOUNTED, active=True)], RECORDED)),
        ]:
            self.assertIn(text, " ".join(result["problems"]))

    def test_a_minority_may_be_missing(self):
        self.assertEqual(["kv1"], plan([UNREACHABLE, MEMBER, MEMBER], RECORDED, partial=True)["missing"])
        for hosts, record in ([UNREACHABLE, UNMOUNTED, MEMBER], RECORDED), ([UNREACHABLE, STARTED, STARTED], BEGUN):
            self.assertIn("kv1 is unreachable", plan(hosts, record, partial=True)["problems"][0])

    def test_a_reinstalled_host_has_only_its_data(self):
        reinstalled = dict(BARE, has_data=True, identity={"name": "", "data-dir": "/default"})
        self.assertEqual([], plan([MEMBER, MEMBER, dict(reinstalled, cluster_id=OURS)], RECORDED)["problems"])
        self.assertEqual([], plan([reinstalled] * 3, RECORDED, adopt=OTHER)["problems"])

    def test_an_adopted_cluster_does_not_count_as_created(self):
        self.assertEqual({"id": OTHER}, plan([FOREIGN] * 3, RECORDED, adopt=OTHER)["record"])


class MembershipPlan(unittest.TestCase):
    def test_one_host(self):
        added = {"ID": 255, "peerURLs": ["kv1:2380"]}
        started = dict(added, name="kv1")
        for host, listed, replace, want in [
            (BARE, [], "", ([], ["kv1"])),
            (BARE, [], "kv1", ([], ["kv1"])),  # interrupted after the removal
            (BARE, [added], "", ([], [])),  # interrupted after the addition
            (MEMBER, [started], "kv1", ([], [])),  # interrupted after the start
            (BARE, [started], "kv1", (["ff"], ["kv1"])),
            (BARE, [dict(started, peerURLs=["old:2380"])], ["kv1"], (["ff"], ["kv1"])),
            (MEMBER, [started, {"ID": 2, "name": "kv2", "peerURLs": ["kv2:2380"]}], "", ([], [])),
            (BARE, [started], "", None),
            (BARE, [started], "kv11", None),
            (BARE, [dict(started, name="old")], "kv1", None),
            (MEMBER, [], "", None),
            (UNREACHABLE, [started], "", ([], [])),
            (dict(MEMBER, member_id="ff"), [started], "", ([], [])),
            (dict(MEMBER, member_id="fe"), [started], "", None),  # another member's disk
        ]:
            with self.subTest(host=host, listed=listed, replace=replace):
                result = membership_plan([member("kv1")], [host], listed, replace, False)
                self.assertEqual(want, None if result["problems"] else (result["remove"], result["add"]))
