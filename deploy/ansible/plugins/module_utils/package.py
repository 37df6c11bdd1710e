"""The commands for a deb or an rpm file of QuorumKV."""

from typing import Type, Union

from .host import run


class Deb:
    install = ("dpkg", "--force-confold", "--install")
    unpack = 'dpkg-deb --extract "$1" "$2"'

    @staticmethod
    def is_installed(path: str) -> bool:
        wanted = run("dpkg-deb", "--show", "--showformat=installed ${Version}", path)
        found = run("dpkg-query", "--show", "--showformat=${db:Status-Status} ${Version}", "quorumkv")
        # Builds with uncommitted changes share a version.
        return wanted == found and run("dpkg-deb", "--info", path, "md5sums") == run("dpkg-query", "--control-show", "quorumkv", "md5sums")

    @staticmethod
    def installed_version() -> str:
        code, output = run("dpkg-query", "--show", "--showformat=${db:Status-Status} ${Version}", "quorumkv")
        status, _, version = output.partition(" ")
        return version if code == 0 and status != "config-files" else ""


class Rpm:
    install = ("rpm", "--upgrade", "--force")
    unpack = 'rpm2archive - <"$1" | tar --extract --gzip --directory "$2"'

    @staticmethod
    def is_installed(path: str) -> bool:
        query = ("rpm", "--query", "--nosignature", "--queryformat", "%{NEVRA} [%{FILEDIGESTS}]")
        found = run(*query, "quorumkv")
        return found[0] == 0 and found == run(*query, "--package", path)

    @staticmethod
    def installed_version() -> str:
        code, output = run("rpm", "--query", "--nosignature", "--queryformat", "\n%{VERSION}", "quorumkv")
        return output.splitlines()[-1] if code == 0 else ""  # warnings come first


def format_of(path: str) -> Union[Type[Deb], Type[Rpm]]:
    return Rpm if path.endswith(".rpm") else Deb
