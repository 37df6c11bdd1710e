"""Decides whether a restore may begin, and which data it would replace. This filter has no side effects.

The workstation's record has `restore` from just before the members stop until the run ends. Once the record's `id` is the restore's, every
host has the restored data and the members may have served, so a repeated run must keep that data.
"""

import secrets
from typing import Iterator

from ..plugin_utils.facts import Admin, Host, Json, Member, Record
from .plan import Pairs, ca_problems, host_problems, initial_cluster_of, inventory_problems, unreachable_problems


def request_problems(request: Json, all_hosts: list[str]) -> Iterator[str]:
    if not request["source"]:
        yield "Name the snapshot file, the backup's directory or its bucket with -e quorumkv_restore_from=SOURCE."
    if request["host"] and request["host"] not in all_hosts:
        yield f"quorumkv_restore_host is {request['host']}, which is not in the inventory."
    if request["time"] and ":" not in request["time"]:  # -e ends a value at a space
        yield f"quorumkv_restore_time is '{request['time']}', which has no time of day. Write it without a space, as in 2026-12-18T16:30:00Z."


def absent_problems(pairs: Pairs) -> Iterator[str]:
    for m, host in pairs:
        if host.get("unreachable"):
            yield (f"{m['host']} is unreachable. A restore must stop every member, because an old member that still runs could cause a "
                   "split brain. If the host is lost, make sure that it stays off, and put a new host in the inventory instead.")


def is_placed(pairs: Pairs, record: Record, request: Json) -> bool:
    """Reports whether an interrupted run with this request has given all voters their data."""
    cluster_id, begun = record.get("id"), record.get("restore", {})
    has_all_data = all(host["has_data"] and host["cluster_id"] in ("", cluster_id) for m, host in pairs if not m["observer"])
    return has_all_data and (begun.get("request"), begun.get("id")) == (request, cluster_id)


def replaced_data(pairs: Pairs, record: Record) -> list[str]:
    """Describes the data that needs a confirmation. What an interrupted restore has copied, but never started, needs none."""
    unused = {record["restore"]["id"]} - {record.get("id")} if "restore" in record else set()
    return [f"{m['host']} has data of cluster {host['cluster_id'] or '(unknown)'}{', and its member runs' if host['active'] else ''}."
            for m, host in pairs if host["has_files"] and (host["active"] or host["cluster_id"] not in unused)]


def restore_plan(members: list[Member], hosts: list[Host], admin: Admin, request: Json, all_hosts: list[str]) -> Json:
    """Returns the `problems` that forbid the restore, whether the data is already `placed`, the data that it `replaces`, and the `record`."""
    pairs, record = list(zip(members, hosts)), admin["record"]
    for check in (request_problems(request, all_hosts), inventory_problems(members, admin["cluster"]), absent_problems(pairs),
                  unreachable_problems(pairs), host_problems(pairs), ca_problems(pairs, admin)):
        if problems := list(check):
            return {"problems": problems}
    initial_cluster, replaces = initial_cluster_of([m for m in members if not m["observer"]]), replaced_data(pairs, record)
    if not record and not replaces:  # the playbook creates this cluster, and may therefore enable authentication
        record = {"bootstrap": {"initial-cluster": initial_cluster, "initial-cluster-token": secrets.token_hex(8)}}
    return {"problems": [], "placed": is_placed(pairs, record, request), "replaces": replaces, "initial_cluster": initial_cluster, "record": record}


class FilterModule:
    def filters(self) -> dict[str, object]:
        return {"restore_plan": restore_plan}
