"""Reports the CA and the record in the cluster's directory `dir`.

Without `program`, it unpacks quorumctl from `dist` into ~/.quorumkv/.programs. During a CA rotation, it joins the files of both CAs. It does
both also in check mode.
"""

import json
import platform
import shutil
import tarfile
from pathlib import Path
from typing import Optional, cast

from ..plugin_utils.admin import AdminAction, Failure, checksum, show_certificates, write_atomically
from ..plugin_utils.dist import find
from ..plugin_utils.facts import Admin, Record
from ..plugin_utils.rotation import Directories


def unpack_quorumctl(dist: Path) -> Path:
    cpu = {"x86_64": "amd64", "aarch64": "arm64"}.get(platform.machine(), platform.machine())
    archive = find(dist, f"quorumkv-*-{platform.system().lower()}-{cpu}.tar.gz", "quorumkv_ctl")
    program = Path.home() / ".quorumkv/.programs" / checksum(archive)[:12] / "quorumctl"
    if not program.exists():
        with tarfile.open(archive) as tar:
            file = next((tar.extractfile(entry) for entry in tar if Path(entry.name).name == "quorumctl"), None)
            if not file:
                raise Failure(f"{archive} has no quorumctl.", "Run `make dist` again, or set quorumkv_ctl.")
            write_atomically(program, file.read(), 0o755)
    return program


def read_record(path: Path) -> Record:
    try:
        return cast(Record, json.loads(path.read_bytes())) if path.exists() else {}
    except ValueError as error:
        raise Failure(f"{path} is corrupt: {error}.", "Restore it from your copy.") from error


def trust_directory(directories: Directories) -> Path:
    trusted = directories.trusted()
    if len(trusted) == 1:
        return trusted[0]
    for name in "ca.crt", "ca.crl":
        write_atomically(directories.both / name, b"".join((path / name).read_bytes() for path in trusted), 0o644)
    return directories.both


class ActionModule(AdminAction):
    ARGUMENTS = {
        "cluster": {"required": True},
        "dir": {"type": "path", "required": True},
        "dist": {"type": "path", "required": True},
        "program": {"type": "path"},
    }

    def act(self, cluster: str, dir: str, dist: str, program: Optional[str]) -> Admin:
        directory, dist_dir = Path(dir).absolute(), Path(dist).absolute()
        ctl = Path(shutil.which(program) or program).absolute() if program else unpack_quorumctl(dist_dir)
        directories = Directories(directory)
        directories.finish_switch()
        ca, trust_dir = directories.current / "ca.crt", trust_directory(directories)
        names = {path: [entry.get("name", "unreadable") for entry in show_certificates(str(ctl), path / "ca.crt")]
                 for path in {directories.old(), directories.new()}}
        return {
            "cluster": cluster,
            "dir": str(directory),
            "dist": str(dist_dir),
            "program": str(ctl),
            "record": read_record(directory / "cluster.json"),
            "ca_names": names[directories.current],
            "accepted_cas": [[name for path in paths for name in names[path]] for paths in directories.accepted()],
            "trust_dir": str(trust_dir),
            "can_issue": not ca.exists() or ca.with_suffix(".key").exists(),
            "ca_checksum": checksum(trust_dir / "ca.crt") if ca.exists() else "",
        }
