"""An application on python-etcd3 with default settings; see python_test.go.

It holds leases and a watch, and sends one request for each line of its input. Its argument, input and output are JSON.
"""
import json
import os
import sys
import threading
import time

import etcd3

settings = json.loads(sys.argv[1])
client = etcd3.client(**settings["client"])


def report(kind, **fields):
    os.write(1, (json.dumps({"kind": kind, **fields}) + "\n").encode())


def spawn(function, *args):
    threading.Thread(target=function, args=args, daemon=True).start()


def send(request):
    try:
        if request["size"]:
            response = client.put(request["key"], os.urandom(request["size"]))
            revision = response.header.revision
        else:
            response = client.get_response(request["key"], serializable=request["serializable"])
            revision = response.kvs[0].mod_revision if response.kvs else 0
        report("response", id=request["id"], member=response.header.member_id, revision=revision)
    except Exception as error:
        report("response", id=request["id"], error=type(error).__name__)


def grant():
    """Waits for a cluster that has not started yet."""
    while True:
        try:
            return client.lease(settings["ttl"])
        except Exception:
            time.sleep(settings["reopenDelay"])


def hold(lease):
    """Renews a lease on the schedule of etcd's Go client."""
    pause = lease.ttl / 3
    while True:
        time.sleep(pause)
        try:
            if lease.refresh()[0].TTL <= 0:
                return report("lease lost")
            pause = lease.ttl / 3
        except Exception:
            pause = 0.5


def watch():
    """Reopens the watch when it ends, because the library does not."""
    last = 0
    while True:
        try:
            events, _ = client.watch_prefix(settings["prefix"], start_revision=last + 1 if last else None)
            for event in events:
                last = event.mod_revision
                report("event", revision=last)
        except Exception:
            pass
        report("watch ended")
        time.sleep(settings["reopenDelay"])


def acquire():
    for _ in range(settings["leases"]):
        spawn(hold, grant())
        time.sleep(settings["ttl"] / 3 / settings["leases"])
    report("ready")


spawn(watch)
spawn(acquire)
for line in sys.stdin:
    spawn(send, json.loads(line))
os._exit(0)
