"""Decides whether a run may bootstrap, add or replace. These filters have no side effects.

`members` and `hosts` have the same order.
"""

import re
import secrets
from typing import Iterator, Union

from ..plugin_utils.facts import Admin, Host, Json, Member, Record

Pairs = list[tuple[Member, Host]]

MANAGED = "The playbook decides how a member finds its cluster."
REFUSED_SETTINGS = {
    "force-new-cluster": "It would split the cluster. After a loss of quorum, follow docs/disaster-recovery.md.",
    "replace": "To replace a member once, pass -e quorumkv_replace=NAME.",
    "name": "Use quorumkv_name.",
    "join": MANAGED,
    "initial-cluster": MANAGED,
    "initial-cluster-state": MANAGED,
    "initial-cluster-token": MANAGED,
    "discovery-srv": MANAGED,
}


def inventory_problems(members: list[Member], cluster: str) -> Iterator[str]:
    if not cluster or not cluster.isprintable():  # it appears in comments in scripts and units
        yield "quorumkv_cluster must be a name on one line."
    for key in sorted({str(key) for m in members for key in m["given_keys"]}):
        if key in REFUSED_SETTINGS:
            yield f"Remove {key} from the settings. {REFUSED_SETTINGS[key]}"
        elif not re.fullmatch("[a-z][a-z0-9-]*", key):  # the server also accepts other spellings of the refused keys
            yield f"Write the setting {key} in lower case and with hyphens, like its flag."
    for m in members:
        # A member's certificate logs in as the user of that name.
        if not re.fullmatch(r"(?ai)(?!(root|backup|ca)$|client-)\w[\w.-]*", m["name"]):
            yield f"{m['host']}: a member cannot have the name {m['name']}. Set quorumkv_name for this host."
        if any(o is not m and (o["name"] == m["name"] or o["peer_urls"] == m["peer_urls"]) for o in members):
            yield f"{m['host']} shares its name or address with another host. Give each its own quorumkv_name and quorumkv_address."
        if not all(d.startswith("/") for d in m["other_dirs"]):
            yield f"{m['host']}: data-dir and wal-dir must be absolute paths."
        if any(re.search(r"[\x00-\x1f\"'\\$]", d) for d in m["other_dirs"]):  # systemd or Ansible would interpret them
            yield f"{m['host']}: data-dir and wal-dir cannot contain quotes, backslashes, dollar signs or control characters."


def unreachable_problems(pairs: Pairs) -> Iterator[str]:
    for m, host in pairs:
        if host.get("unreachable"):
            yield (f"{m['host']} is unreachable. Check that ssh logs in without a prompt, and run the playbook again. If the host is "
                   f"permanently lost, put a new host in the inventory instead, and run `quorumctl member remove {m['name']}`.")
        elif host.get("failed"):
            yield f"{m['host']} could not be inspected. It needs sudo, Python 3 and systemd. If sudo needs a password, add --ask-become-pass."


def host_problems(pairs: Pairs) -> Iterator[str]:
    for m, host in pairs:
        for directory in host["etcd_dirs"]:
            yield f"{m['host']} has etcd's data in {directory}. Follow docs/migrate-from-etcd.md, or use another host."
        for override in host["overrides"]:
            yield f"{m['host']} has {override}, which overrides what the playbook installs. See 'Adopt a cluster' in the collection's README."
        if host["active"] and not host["has_data"]:
            yield f"{m['host']} runs a member, but has no data in {host['identity']['data-dir']}. Check its disk, and stop the service."


def ca_problems(pairs: Pairs, admin: Admin) -> Iterator[str]:
    trusting = [(m, host) for m, host in pairs if host["ca_names"]]
    if not admin["ca_names"]:
        if admin["record"] or trusting:
            users = ", ".join(m["host"] for m, _ in trusting) or "the recorded cluster"
            yield (f"There is no CA in {admin['dir']}/tls, but a CA is in use on {users}. Restore that directory from your copy, correct "
                   "quorumkv_cluster, or take another cluster's hosts out of the inventory. Without a copy, see 'Lost CA' in the "
                   "collection's README.")
        return
    for m, host in trusting:
        if host["ca_names"] not in admin["accepted_cas"] and host["checksums"]["ca.crt"] != admin["ca_checksum"]:
            yield (f"{m['host']} trusts another CA than {admin['dir']}/tls/ca.crt. The host has {', '.join(host['ca_names'])}, and the "
                   f"workstation has {', '.join(admin['ca_names'])}. If the host belongs to another cluster, take it out of the inventory. "
                   "If you are rotating the CA manually, finish that first. After a rotation, or during one by the playbook, "
                   "use the copy of the directory that has the new CA. Without that copy, see 'Lost CA' in the collection's README.")


def data_problems(pairs: Pairs, admin: Admin, record: Record, initial_cluster: str) -> Iterator[str]:
    holders = [(m, host) for m, host in pairs if host["has_data"]]
    has_run = "id" in record or any(host["has_join"] for _, host in pairs)
    if has_run and not holders:
        yield (f"The cluster {admin['cluster']} has run before, but no host has its data. Mount the disks, or restore a backup with the "
               "playbook quorumkv.cluster.restore. For a separate cluster, use other hosts and another quorumkv_cluster.")
        return

    begun = record.get("bootstrap", {})
    if "id" in record:  # the validation checks the data whose ID is still unknown
        foreign = [(m, host) for m, host in holders if host["cluster_id"] not in ("", record["id"])]
    else:
        foreign = [(m, host) for m, host in holders if has_run or host["bootstrap_token"] != begun.get("initial-cluster-token")]
    for m, host in foreign:
        yield (f"{m['host']} has the data of cluster {host['cluster_id'] or '(unknown)'}, but {admin['dir']} records "
               f"{record.get('id', 'no cluster')}. If it belongs to another cluster, take it out of the inventory.")
    ids = {host["cluster_id"] for _, host in holders} - {""}
    if foreign and len(ids) == 1:
        yield f"If that is the right cluster, as after a restore or a manual setup, pass -e quorumkv_adopt={ids.pop()} once."
    if holders and not foreign and not has_run and begun["initial-cluster"] != initial_cluster:
        yield (f"An unfinished bootstrap has the members {begun['initial-cluster']}. Finish it with those hosts. To begin again, stop "
               "the service and move the data directory aside on each.")


def identity_problems(pairs: Pairs) -> Iterator[str]:
    for m, host in pairs:
        configured = host["identity"]["name"]  # a reinstalled host has only its data, which membership_plan compares
        for key, wanted in m["identity"].items():
            if configured and host["has_data"] and host["identity"][key] != wanted:
                yield (f"{m['host']} has {key} '{host['identity'][key]}', but the inventory gives '{wanted}'. The playbook does not rename "
                       "or move a member. Restore the value in the inventory, or see docs/membership.md.")


def adoption_problems(hosts: list[Host], admin: Admin, cluster_id: str) -> Iterator[str]:
    if not any(host["has_data"] and host["cluster_id"] in ("", cluster_id) for host in hosts):  # the validation checks an unknown ID
        yield f"No host has the data of cluster {cluster_id}. Correct quorumkv_adopt."
    elif not admin["ca_names"]:
        yield f"Only a cluster with mTLS can be adopted. Enable it as in docs/tls.md, and copy the CA to {admin['dir']}/tls."


def initial_cluster_of(members: list[Member]) -> str:
    return ",".join(sorted(f"{m['name']}={url}" for m in members for url in m["peer_urls"]))


def missing_hosts(pairs: Pairs, record: Record) -> list[str]:
    """Returns the unreachable hosts if a run can do without them, because the others can have a quorum of the recorded cluster."""
    voters = [host for m, host in pairs if not m["observer"]]
    has_quorum = 2 * sum(host.get("has_data", False) for host in voters) > len(voters)
    return [m["host"] for m, host in pairs if host.get("unreachable")] if "id" in record and has_quorum else []


def cluster_plan(members: list[Member], hosts: list[Host], admin: Admin, adopt: Union[str, int], partial: bool = False) -> Json:
    """Returns the `problems` that forbid the run, whether it has to `bootstrap`, and the `record` that the workstation should have.

    If the playbook can do `partial` work, it also returns the `missing` hosts.
    """
    pairs, record = list(zip(members, hosts)), admin["record"]
    missing = missing_hosts(pairs, record) if partial and not adopt else []
    pairs = [(m, host) for m, host in pairs if m["host"] not in missing]
    initial_cluster = initial_cluster_of(members)
    if adopt and str(adopt).zfill(16) != record.get("id"):
        record = {"id": str(adopt).zfill(16)}
    # Each check relies on the earlier ones.
    for check in (inventory_problems(members, admin["cluster"]), unreachable_problems(pairs), host_problems(pairs), ca_problems(pairs, admin),
                  adoption_problems(hosts, admin, record["id"]) if adopt else [],
                  data_problems(pairs, admin, record, initial_cluster), identity_problems(pairs)):
        if problems := list(check):
            return {"problems": problems}
    if "id" not in record and any(m["observer"] for m in members):
        return {"problems": ["An observer can only join a running cluster. Add it to the inventory after the first run."]}
    if "id" not in record and record.get("bootstrap", {}).get("initial-cluster") != initial_cluster:
        record = {"bootstrap": {"initial-cluster": initial_cluster, "initial-cluster-token": secrets.token_hex(8)}}
    return {"problems": [], "bootstrap": "id" not in record, "record": record, "missing": missing}


def membership_plan(members: list[Member], hosts: list[Host], listed: list[Json], replace: Union[str, list[str]], bootstrapped: bool) -> Json:
    """Compares the inventory with quorumctl member list. Returns `problems`, `notes`, the IDs to `remove` and the hosts to `add`."""
    replace = re.findall(r"[^,\s]+", replace) if isinstance(replace, str) else replace
    problems = [f"quorumkv_replace names {name}, which is not a member in the inventory."
                for name in replace if name not in [m["name"] for m in members]]
    notes, remove, add, unmatched = [], [], [], list(listed)
    for m, host in zip(members, hosts):
        name = m["name"]
        entries = [e for e in listed if e.get("name") == name or set(e["peerURLs"]) & set(m["peer_urls"])]
        unmatched = [e for e in unmatched if e not in entries]
        other_names = {e.get("name") or name for e in entries} - {name}
        if host.get("unreachable"):
            continue
        if other_names:
            problems.append(f"{name} has the address of the member {other_names.pop()}. Use that name, or remove that member first.")
        elif host["has_data"] or bootstrapped:
            if not entries:
                problems.append(f"{name} was removed from the cluster. Take it out of the inventory, or move its data aside to add it again.")
            elif host.get("member_id") and int(host["member_id"], 16) not in [e["ID"] for e in entries]:
                problems.append(f"{m['host']} has the data of member {host['member_id']}, which is not the member {name}. Attach the right "
                                f"disk, or move the data aside and pass -e quorumkv_replace={name}.")
            elif name in replace:
                notes.append(f"{name} has data, so it is not replaced. If the data is unusable, stop the member and move the data aside.")
        elif name in replace or not entries:
            remove += [f"{e['ID']:x}" for e in entries]
            add.append(m["host"])
        elif any(e.get("name") for e in entries):  # an entry gets its name at the member's first start
            problems.append(f"{name} is a member, but has no data in {m['identity']['data-dir']}. If its disk is not mounted, mount it. "
                            f"If the data is lost, pass -e quorumkv_replace={name} on the command line.")
    notes += [f"The member {e.get('name') or e['peerURLs'][0]} is not in the inventory, and stays in the cluster. "
              f"To remove it, run `quorumctl member remove {e['ID']:x}`." for e in unmatched]
    return {"problems": problems, "notes": notes, "remove": remove, "add": add}


class FilterModule:
    def filters(self) -> dict[str, object]:
        return {"cluster_plan": cluster_plan, "membership_plan": membership_plan}
