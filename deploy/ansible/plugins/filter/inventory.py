"""Filters that derive addresses and files from the inventory."""

import re
from typing import Mapping, Union
from urllib.parse import urlsplit

from ansible.errors import AnsibleFilterError
from ansible.module_utils.parsing.convert_bool import boolean

from ..module_utils.host import DEFAULT_DATA_DIR
from ..plugin_utils.dist import package_file
from ..plugin_utils.facts import Json, Member
from ..plugin_utils.hints import extra_variable


# The last known address stays in use while DNS fails. HAProxy accepts no period of 25 days or more.
RESOLVERS = "\n\nresolvers dns\n    parse-resolv-conf" + "".join(f"\n    hold {error} 24d" for error in ("nx", "refused", "timeout", "other"))


def urls(value: Union[str, list[str], None]) -> list[str]:
    return re.findall(r"[^,\s]+", value) if isinstance(value, str) else list(value or [])


def url_host(url: str) -> str:
    host = urlsplit(url).hostname
    if not host:
        raise AnsibleFilterError(f"The advertised URL '{url}' has no scheme or no host. Write it as https://HOST:PORT.")
    return host.rstrip(".")


def member(settings: Json, host: str, given_keys: list[object]) -> Member:
    """Returns what other hosts need to know about a member. It has no secrets."""
    client_urls, peer_urls = urls(settings["advertise-client-urls"]), urls(settings["initial-advertise-peer-urls"])
    metrics_urls = urls(settings["listen-metrics-urls"])
    name, data_dir, wal_dir = str(settings["name"]), settings.get("data-dir") or DEFAULT_DATA_DIR, settings.get("wal-dir") or ""
    return {
        "host": host,
        "name": name,
        "given_keys": given_keys,
        "identity": {"name": name, "data-dir": data_dir, "wal-dir": wal_dir, "initial-advertise-peer-urls": ",".join(peer_urls)},
        "other_dirs": [d for d in (data_dir, wal_dir) if d not in ("", DEFAULT_DATA_DIR)],
        "observer": boolean(settings.get("observer", False)),
        "client_url": client_urls[0],
        "client_address": urlsplit(client_urls[0]).netloc,
        "client_host": url_host(client_urls[0]),
        "peer_urls": peer_urls,
        "peer_hosts": [url_host(url) for url in peer_urls],
        "metrics_port": urlsplit(metrics_urls[0]).port if metrics_urls else None,
        "hosts": sorted({url_host(url) for url in client_urls + peer_urls}),
    }


def backup_target(variables: Mapping[str, str]) -> str:
    """Returns a backup host's metrics address. It reads only the inventory, because --limit may exclude that host."""
    address = variables.get("quorumkv_address") or variables.get("ansible_host") or variables["inventory_hostname"]
    return f"[{address}]:2382" if ":" in address else f"{address}:2382"


def backup_problems(environment: Mapping[object, object]) -> list[str]:
    """Returns what systemd would not pass on as it is written. The values may be secret."""
    return [f"quorumkv_backup_environment: {name!r} is not a valid name, or its value has a line break or another control character."
            for name, value in environment.items()
            if not re.fullmatch(r"(?a)[A-Za-z_]\w*", str(name)) or re.search(r"[\x00-\x1f\x7f]", str(value))]


def check_urls(members: list[Member]) -> list[str]:
    """Returns the URLs at which HAProxy checks that the members are alive."""
    return [f"http://{m['client_address'].rpartition(':')[0]}:{m['metrics_port']}/readyz/serializable_read" for m in members]


def haproxy_servers(config: str, members: list[Member], names: dict[str, Json]) -> str:
    """Replaces each list of servers in deploy/haproxy/haproxy.cfg, with its first line as the pattern. `names` is from address_info."""
    if not all(m["metrics_port"] for m in members):
        raise AnsibleFilterError("HAProxy checks the members' metrics port. Remove the empty listen-metrics-urls from the settings.")

    def line(pattern: str, m: Member) -> str:
        address, options, name = m["client_address"], "", names.get(m["client_host"])
        if name and name["dns"]:
            address = f"{name['dns']}:{address.rpartition(':')[2]}"
            options = " init-addr libc,none resolvers dns resolve-prefer ipv4 resolve-opts allow-dup-ip"
        elif name:  # HAProxy resolves it only at its start, so the comment makes a run restart HAProxy for a new address
            options = f" init-addr libc,none # {' '.join(name['addresses'])}"
        values = {"kv1": m["name"], "10.0.0.1:2379": address, "2381": str(m["metrics_port"])}
        return re.sub("|".join(map(re.escape, values)), lambda found: values[found[0]], pattern) + options

    config = re.sub(r"(?m)^( +server kv1.*)(\n +server .*)*", lambda servers: "\n".join(line(servers[1], m) for m in members), config)
    return config + RESOLVERS if any(name["dns"] for name in names.values()) else config


class FilterModule:
    def filters(self) -> dict[str, object]:
        return {f.__name__: f for f in (member, package_file, backup_target, backup_problems, check_urls, haproxy_servers, extra_variable)}
