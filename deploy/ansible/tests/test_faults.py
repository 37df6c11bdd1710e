"""Tests of the drills' faults."""

import unittest

from plugins.plugin_utils.faults import partition


def member(host, port=2380):
    return {"peer_hosts": [host], "peer_urls": [f"https://[{host}]:{port}" if ":" in host else f"https://{host}:{port}"]}


class Partition(unittest.TestCase):
    def test_only_the_others_peer_traffic_is_dropped_and_only_for_a_while(self):
        names = {"kv1": {"addresses": ["127.0.1.1"]}, "kv2": {"addresses": ["10.0.0.2"]}}
        rules = partition(member("kv1"), [member("kv2"), member("fd00::3", 12380)], names).inject
        self.assertIn("type ipv4_addr; flags timeout; elements = { 10.0.0.2 timeout 30s };", rules)
        self.assertIn("type ipv6_addr; flags timeout; elements = { fd00::3 timeout 30s };", rules)
        self.assertEqual(4, rules.count("_peers tcp dport { 12380, 2380 } drop"))
        self.assertEqual(4, rules.count("drop"))
