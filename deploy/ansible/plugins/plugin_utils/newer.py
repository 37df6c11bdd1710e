"""Decides whether a host's certificate or CRL is newer than the workstation's, given the entries of quorumctl cert show for both.

Each function returns a description of both sides, or None if the workstation's file may replace the host's.
"""

import itertools
from typing import Optional

from .facts import Json


def revoked(crl: list[Json], issuers: set[str]) -> set[str]:
    return {serial for entry in crl if entry.get("signed_by") in issuers for serial in entry.get("revoked", [])}


def newer_crl(theirs: list[Json], ours: list[Json], issuers: set[str]) -> Optional[str]:
    """Lists of other CAs than the `issuers` are left over from a rotation, and have no effect."""
    if all(revoked(theirs, {issuer}) <= revoked(ours, {issuer}) for issuer in issuers):
        return None
    there, here = revoked(theirs, issuers), revoked(ours, issuers)
    local = f"revokes {len(here)} in total, and lacks {', '.join(sorted(there - here))}" if ours else "is missing"
    return f"The host's CRL revokes {len(there)} in total. The workstation's {local}."


def is_later(theirs: Json, ours: Json) -> bool:
    """One date alone can mislead, because CAs backdate certificates by different amounts, and change their lifetimes."""
    return bool(theirs["not_before"] > ours["not_before"] and theirs["not_after"] >= ours["not_after"])


def has_same_key(theirs: Json, ours: Json) -> bool:
    return "key_file" in theirs and theirs["key_file"] == ours.get("key_file")


def describe(certificate: Json) -> str:
    hosts = ", ".join(certificate.get("hosts", []))
    return f"is valid from {certificate['not_before']} to {certificate['not_after']}" + (f" for {hosts}" if hosts else "")


def both_sides(theirs: Json, ours: Optional[Json]) -> str:
    return f"The host's certificate {describe(theirs)}. The workstation's {describe(ours) if ours else 'is missing'}."


def newer_ca(theirs: list[Json], ours: list[Json], renews: bool) -> Optional[str]:
    """The filter cluster_plan has checked the names in the bundles. `renews` tells whether this run renews the CA."""
    during_rotation = len(theirs) != len(ours)
    for there, here in itertools.product(theirs, ours) if during_rotation else zip(theirs, ours):
        comparable = "not_after" in there and "not_after" in here and there["name"] == here["name"]
        if comparable and is_later(there, here) and not (renews and has_same_key(there, here)):
            return both_sides(there, here)
    return None


def is_revoked(certificate: Json) -> bool:
    return any(problem.startswith("it is revoked") for problem in certificate.get("problems", []))


def is_in_use(certificate: Json) -> bool:
    """Reports whether a CA of the workstation has issued the certificate, and it is neither revoked nor expired."""
    return "ca_file" in certificate and not any(p.startswith(("it is revoked", "it expired")) for p in certificate.get("problems", []))


def newer_certificate(theirs: Json, ours: Optional[Json], renewal: Optional[list[str]]) -> Optional[str]:
    """`renewal` has the hosts for which this run issues the certificate again, if it does.

    The field `issued` tells whether the workstation's CA directory has a record of issuing a certificate.
    """
    if not is_in_use(theirs):
        return None
    if ours and ours["name"] == theirs["name"] and is_later(theirs, ours):
        # Each copy of the directory renews a certificate that is due, with the same key.
        catches_up = renewal is not None and has_same_key(theirs, ours) and set(theirs.get("hosts", [])) <= set(renewal)
        return None if catches_up else both_sides(theirs, ours)
    is_known = theirs["issued"] or "key_file" in theirs
    if is_known or (ours and not ours["issued"]):  # another tool's certificates leave no record
        return None
    return both_sides(theirs, ours) + " The workstation has never had the host's key, which would stay valid."
