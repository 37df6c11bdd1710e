"""The stages of a CA rotation. The directories beside tls are its only state, so every playbook installs the files of the current stage.

Stage     The old CA is in  The new CA is in  The hosts trust  Their certificates are from
TRUST     tls               tls-next          both CAs         the old CA
SWITCH    tls-previous      tls               both CAs         the new CA
DISTRUST  tls-retired       tls               the new CA       the new CA
"""

from enum import IntEnum
from pathlib import Path


class Stage(IntEnum):
    NONE = 0
    TRUST = 1
    SWITCH = 2
    DISTRUST = 3


class Directories:
    def __init__(self, admin_dir: Path) -> None:
        self.current, self.next, self.previous, self.retired, self.both = (
            admin_dir / name for name in ("tls", "tls-next", "tls-previous", "tls-retired", "tls-both"))

    def stage(self) -> Stage:
        markers = {Stage.DISTRUST: self.retired, Stage.SWITCH: self.previous, Stage.TRUST: self.next}
        return next((stage for stage, marker in markers.items() if marker.exists()), Stage.NONE)

    def old(self) -> Path:
        return {Stage.SWITCH: self.previous, Stage.DISTRUST: self.retired}.get(self.stage(), self.current)

    def new(self) -> Path:
        return self.next if self.stage() == Stage.TRUST else self.current

    def trusted(self) -> list[Path]:
        return [self.old(), self.new()] if self.stage() in (Stage.TRUST, Stage.SWITCH) else [self.current]

    def accepted(self) -> list[list[Path]]:
        """Returns the lists of CAs that a host may trust. With any other list, the host is ahead of this copy, or in another cluster."""
        if self.stage() == Stage.NONE:
            return [[self.current]]
        return [[self.old()], [self.old(), self.new()], self.trusted()]

    def finish_switch(self) -> None:
        """The switch takes two renames, between which a run can be interrupted."""
        if self.previous.exists() and not self.current.exists():
            self.next.rename(self.current)
