"""Tests of the decision that a host has newer state than the workstation."""

import io
import struct
import tarfile
import tempfile
import unittest
from pathlib import Path

from plugins.action.newer_state import downgrades
from plugins.plugin_utils.newer import newer_ca, newer_certificate, newer_crl
from plugins.plugin_utils.versions import package_version, version_key


def crl(*serials, issuer="CA"):
    return [{"signed_by": issuer, "revoked": list(serials)} if serials else {"signed_by": issuer}]


def certificate(year, key="kv1.key", years=1, **fields):
    """`key` is the workstation's file that has the certificate's key, if there is one."""
    return {"name": "kv1", "hosts": ["a"], "not_before": f"{year}-01-01T00:00:00Z", "not_after": f"{year + years}-01-01T00:00:00Z",
            "ca_file": "ca.crt", "issued": False, **({"key_file": key} if key else {}), **fields}


def deb(version):
    control, packed = f"Package: quorumkv\nVersion: {version}\n".encode(), io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w:gz") as tar:
        entry = tarfile.TarInfo("./control")
        entry.size = len(control)
        tar.addfile(entry, io.BytesIO(control))
    entries = {b"debian-binary": b"2.0\n", b"control.tar.gz": packed.getvalue()}
    return b"!<arch>\n" + b"".join(b"%-48s%-10d`\n%s" % (name, len(data), data) for name, data in entries.items())


def rpm(version):
    values = b"quorumkv\0" + version.encode() + b"\0"
    signature = struct.pack(">8xII4I", 1, 3, 1001, 7, 0, 3) + b"sig" + bytes(5)
    return bytes(96) + signature + struct.pack(">8xII8I", 2, len(values), 1000, 6, 0, 1, 1001, 6, 9, 1) + values


class Revocations(unittest.TestCase):
    def test_a_revocation_is_never_undone(self):
        self.assertIn("lacks b.", newer_crl(crl("a", "b"), crl("a"), {"CA"}))
        self.assertIn("lacks a.", newer_crl(crl("a"), crl("b", "c"), {"CA"}))
        self.assertIn("is missing", newer_crl(crl("a"), [], {"CA"}))
        self.assertTrue(newer_crl(crl("a"), [{"kind": "not readable"}], {"CA"}))
        self.assertTrue(newer_crl(crl("a"), crl("a", issuer="other"), {"CA", "other"}))

    def test_what_may_be_installed(self):
        for theirs, ours in (crl("a"), crl("a", "b")), (crl(), []), (crl("a", issuer="old") + crl("b"), crl("b")), ([{}], crl()):
            self.assertIsNone(newer_crl(theirs, ours, {"CA"}))


class Certificates(unittest.TestCase):
    OURS = certificate(2030, issued=True)

    def test_refused(self):
        for case, theirs, ours, renewal in [
            ("renewed in another copy", certificate(2031), self.OURS, None),
            ("an old file among current ones", certificate(2031, issued=True), self.OURS, None),
            ("a renewal would drop a host", certificate(2031, hosts=["a", "b"]), self.OURS, ["a"]),
            ("a renewal would bring back the old key", certificate(2031, key=None), self.OURS, ["a"]),
            ("the host was added in another copy", certificate(2031, key=None), None, ["a"]),
            ("each copy has issued a key", certificate(2029, key=None), self.OURS, None),
        ]:
            with self.subTest(case):
                self.assertRegex(newer_certificate(theirs, ours, renewal) or "", "host's certificate is valid from 20.* The workstation's is")

    def test_allowed(self):
        for case, theirs, ours, renewal in [
            ("renewed here", certificate(2029), self.OURS, None),
            ("both copies renew", certificate(2031), self.OURS, ["a", "b"]),
            ("a new key", certificate(2029, key=None, issued=True), self.OURS, None),
            ("the files were deleted for a new key", certificate(2029, key=None, issued=True), None, ["a"]),
            ("revoked", certificate(2029, key=None, problems=["it is revoked in tls/ca.crl"]), self.OURS, None),
            ("expired", certificate(2020, key=None, problems=["it expired on 1 January 2021"]), None, ["a"]),
            ("the host has another name now", certificate(2031, key="kv5.key", name="kv5", issued=True), self.OURS, None),
            ("another tool's new key", certificate(2029, key=None), certificate(2030), None),
            ("a shorter lifetime", certificate(2029, years=10), self.OURS, None),
            ("a rotated CA", {k: v for k, v in certificate(2031, key=None).items() if k != "ca_file"}, None, ["a"]),
        ]:
            with self.subTest(case):
                self.assertIsNone(newer_certificate(theirs, ours, renewal))

    def test_ca(self):
        old, renewed, rotated = certificate(2020, "ca.key"), certificate(2030, "ca.key"), certificate(2030, None)
        self.assertIsNone(newer_ca([old], [renewed], False))
        self.assertIsNone(newer_ca([renewed], [old], True))
        self.assertTrue(newer_ca([old, renewed], [old, old], False))
        self.assertTrue(newer_ca([rotated], [old], True))


class Packages(unittest.TestCase):
    def setUp(self):
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.dist = Path(directory.name)

    def decide(self, installed, name, content, given=False, gets_package=True):
        path = self.dist / name
        path.write_bytes(content)
        host = {"host": "kv1", "versions": {path.suffix: installed}, "package_pattern": name, "gets_package": gets_package,
                "package": str(path) if given else ""}
        return [" ".join(lines) for lines in downgrades([host], str(self.dist))]

    def test_a_downgrade_needs_quorumkv_package(self):
        for name, content in ("a.deb", deb("0.3.1")), ("a.rpm", rpm("0.3.1")):
            self.assertRegex(self.decide("0.4.0", name, content)[0], r"0\.4\.0.*0\.3\.1.*quorumkv_package.*Roll back a package")
            problems, rollbacks = self.decide("0.4.0", name, content, given=True)
            self.assertEqual("", problems)
            self.assertRegex(rollbacks, r"0\.4\.0.*0\.3\.1")
            for installed in "", "0.3.0", "0.3.1":
                self.assertEqual(["", ""], self.decide(installed, name, content))
            self.assertEqual(["", ""], self.decide("0.4.0", name, content, gets_package=False))

    def test_a_truncated_package_has_no_version(self):
        for name, content in ("a.deb", deb("0.3.1")), ("a.rpm", rpm("0.3.1")):
            for size in range(140):
                (self.dist / name).write_bytes(content[:size])
                self.assertEqual("", package_version(self.dist / name))

    def test_order(self):
        versions = ["0.3.1", "0.4.0~rc2", "0.4.0~rc10", "0.4.0", "0.4.0+20270101000000.gffffffff", "0.4.0+20270102000000.g00000000", "0.4.1",
                    "0.10.0", "1.0.0"]
        self.assertEqual(versions, sorted(reversed(versions), key=version_key))
        self.assertEqual(version_key("0.4.0+2027.g0123abcd"), version_key("0.4.0+2027.gabcd0123.dirty"))
