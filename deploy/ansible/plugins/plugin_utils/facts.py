"""The types of the values that the playbooks pass from one plugin to another."""

from typing import Any, Optional, TypedDict

Json = dict[str, Any]


class Member(TypedDict):
    """The result of the filter member."""

    host: str
    name: str
    given_keys: list[object]
    identity: dict[str, str]
    other_dirs: list[str]
    observer: bool
    client_url: str
    client_address: str
    client_host: str
    peer_urls: list[str]
    peer_hosts: list[str]
    metrics_port: Optional[int]
    hosts: list[str]


class Host(TypedDict, total=False):
    """What the plan reads from the module host_info. A host that is unreachable or has failed has no other fields."""

    unreachable: bool
    failed: bool
    active: bool
    overrides: list[str]
    identity: dict[str, str]
    has_join: bool
    bootstrap_token: str
    has_data: bool
    has_files: bool
    etcd_dirs: list[str]
    cluster_id: str
    member_id: str
    ca_names: list[str]
    checksums: dict[str, Optional[str]]


class Installed(TypedDict):
    """The result of the module installed_info for a host, with the host's quorumkv_package."""

    host: str
    files: dict[str, dict[str, str]]
    versions: dict[str, str]
    package_pattern: str
    gets_package: bool
    package: str


class Record(TypedDict, total=False):
    """The file cluster.json. It has `bootstrap` if the playbook created the cluster, and `id` once the cluster has run."""

    bootstrap: dict[str, str]
    id: str
    restore: Json  # see the filter restore_plan


class Admin(TypedDict):
    """The result of the action workstation."""

    cluster: str
    dir: str
    dist: str
    program: str
    record: Record
    ca_names: list[str]
    can_issue: bool
    accepted_cas: list[list[str]]  # the names in each CA file that a host may have
    trust_dir: str  # has the ca.crt and the ca.crl for the hosts
    ca_checksum: str
