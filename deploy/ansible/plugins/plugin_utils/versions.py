"""Reads and orders the versions of packages. The workstation may have neither dpkg nor rpm."""

import io
import re
import struct
import tarfile
from pathlib import Path
from typing import BinaryIO

RPM_VERSION_TAG = 1001


def deb_version(file: BinaryIO) -> str:
    """A deb file is an ar archive, whose second entry is a tar archive with the file control."""
    file.seek(8)
    for _ in range(2):
        size = int(file.read(60)[48:58])
        entry = file.read(size + size % 2)[:size]
    with tarfile.open(fileobj=io.BytesIO(entry)) as tar:
        control = next(filter(None, (tar.extractfile(member) for member in tar if Path(member.name).name == "control")))
        return str(re.findall(r"(?m)^Version: *(\S+)", control.read().decode())[0])


def rpm_version(file: BinaryIO) -> str:
    """An rpm file has a lead of 96 bytes, and then two headers that start at multiples of 8 bytes. The second describes the package."""
    file.seek(96)
    for _ in range(2):
        file.seek(-file.tell() % 8, io.SEEK_CUR)
        count, size = struct.unpack(">8xII", file.read(16))
        offsets = {tag: offset for tag, offset in struct.iter_unpack(">I4xI4x", file.read(16 * count))}
        values = file.read(size)
    return values[offsets[RPM_VERSION_TAG]:].partition(b"\0")[0].decode()


def package_version(path: Path) -> str:
    """Returns the version in a package's metadata, or "" if that is unreadable. The host's package manager then judges the file."""
    with open(path, "rb") as file:
        try:
            return rpm_version(file) if path.suffix == ".rpm" else deb_version(file)
        except (ValueError, LookupError, StopIteration, EOFError, struct.error, tarfile.TarError):
            return ""


def version_key(version: str) -> list[tuple[int, int, str]]:
    """Sorts like dpkg and rpm: 0.4.0~rc1, 0.4.0, 0.4.0+TIME, 0.10.0. The commit hash of a development build says nothing about its age."""
    ranks = {"~": 0, "": 1, "+": 2}
    parts = re.findall(r"\d+|[A-Za-z]+|[~+]", re.sub(r"\.g[0-9a-f]+(\.dirty)?$", "", version))
    return [(4, int(part), "") if part.isdigit() else (ranks.get(part, 3), 0, part) for part in parts + [""]]
