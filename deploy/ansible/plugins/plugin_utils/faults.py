"""The shell commands for the drills' faults. Each fault ends by itself on the host."""

import shlex
from typing import NamedTuple
from urllib.parse import urlsplit

from .facts import Json, Member

PARTITION_SECONDS = 30  # after the last renewal
TABLE = "table inet quorumkv_drill"
NO_TABLE = f"{TABLE}\ndelete {TABLE}\n"  # also succeeds if the table does not exist


class Fault(NamedTuple):
    inject: str
    heal: str
    needs_renewal: bool


def load(ruleset: str) -> str:
    return f'printf %s {shlex.quote(ruleset)} | PATH="$PATH:/usr/sbin:/sbin" nft -f -'


# For each drill, a command that succeeds if the host can take its fault, and the remedy if not. An interrupted drill may have left its table.
PREREQUISITES = {
    "failover": ("systemctl show --property Restart quorumkv | grep -qxE 'Restart=(on-failure|on-abnormal|always)'",
                 "systemd would not restart a killed member on this host. Remove the unit's override of Restart."),
    "split-brain": (load(NO_TABLE), "The drill split-brain needs nft. Install the package nftables on this host."),
}

CRASH = Fault("systemctl kill --signal=KILL quorumkv", "systemctl start --no-block quorumkv", needs_renewal=False)


def partition(own: Member, others: list[Member], names: dict[str, Json]) -> Fault:
    """Drops the peer traffic with the other members. The kernel lets their addresses expire. `names` is from address_info."""
    hosts = {host for m in others for host in m["peer_hosts"]}
    addresses = sorted({address for host in hosts for address in (names[host]["addresses"] if host in names else [host])})
    ports = ", ".join(sorted({str(urlsplit(url).port) for m in [own, *others] for url in m["peer_urls"]}))
    rules = ""
    for family, kind in ("ip", "ipv4_addr"), ("ip6", "ipv6_addr"):
        elements = ", ".join(f"{address} timeout {PARTITION_SECONDS}s" for address in addresses if (":" in address) == (family == "ip6"))
        if elements:
            rules += f"set {family}_peers {{ type {kind}; flags timeout; elements = {{ {elements} }}; }}\n"
            for hook, side in ("input", "saddr"), ("output", "daddr"):
                rules += (f"chain {family}_{hook} {{ type filter hook {hook} priority 0; "
                          f"{family} {side} @{family}_peers tcp dport {{ {ports} }} drop; }}\n")
    return Fault(load(f"{NO_TABLE}{TABLE} {{\n{rules}}}\n"), load(NO_TABLE), needs_renewal=True)
