"""Tests of the stages of a CA rotation, and of the decision to pause it."""

import tempfile
import unittest
from pathlib import Path
from unittest.mock import patch

from plugins.action.rotation import application_problems, certificates_in_use
from plugins.action.rotation_check import uses_only
from plugins.plugin_utils.rotation import Directories, Stage


def certificate(name, *problems):
    return {"name": name, "file": f"tls/client-{name}.crt", "not_after": "2030", "ca_file": "ca.crt", "problems": problems}


class Stages(unittest.TestCase):
    def test_a_host_is_never_taken_back_to_the_old_ca(self):
        with tempfile.TemporaryDirectory() as top:
            d = Directories(Path(top))

            def state():
                return d.stage(), *("+".join((path / "ca").read_text() for path in paths) for paths in [d.trusted(), *d.accepted()])

            for path, name in (d.current, "old"), (d.next, "new"):
                path.mkdir()
                (path / "ca").write_text(name)
            self.assertEqual((Stage.TRUST, "old+new", "old", "old+new", "old+new"), state())
            d.current.rename(d.previous)
            d.finish_switch()
            self.assertEqual((Stage.SWITCH, "old+new", "old", "old+new", "old+new"), state())
            d.previous.rename(d.retired)
            self.assertEqual((Stage.DISTRUST, "new", "old", "old+new", "new"), state())


class Applications(unittest.TestCase):
    @patch("plugins.action.rotation.print_commands", lambda *_: None)
    def test_each_needs_a_new_certificate_and_the_operators_word(self):
        old = certificates_in_use([certificate("root"), certificate("shop"), certificate("gone", "it is revoked"), certificate("x", "it expired")])
        for new, moved, pauses in ([], [], True), (["shop"], [], True), ([], ["shop"], True), (["shop"], ["shop"], False):
            problems = application_problems(old, {name: {} for name in new}, ["root"], moved, Directories(Path("/admin")))
            self.assertEqual(pauses, bool(problems), (new, moved))
            self.assertEqual(pauses, "need the old CA: shop." in "".join(problems))

    def test_both_ports_must_have_the_new_certificate(self):
        def metrics(*times):
            return "".join(f'quorumkv_tls_not_after_seconds{{side="{n}",what="certificate"}} {time}\n' for n, time in enumerate(times))

        results = [uses_only(text, "1970-01-01T00:01:40Z") for text in (metrics("1e+02", 100), metrics(100, 99), "")]
        self.assertEqual([True, False, False], results)
