"""Writes, reads and renews a lease with python-etcd3, and repeats no request; see restarts_test.go.

The arguments are the port, and the files of the CA, the certificate and the key. It prints a line for each 50 requests and for each failure.
"""
import os
import sys
import threading
import time

import etcd3

port, ca, cert, key = sys.argv[1:]
client = etcd3.client("127.0.0.1", int(port), ca_cert=ca, cert_cert=cert, cert_key=key, timeout=60)
lease = client.lease(10)


def report(line):
    os.write(1, (line + "\n").encode())


def renew():
    if lease.refresh()[0].TTL <= 0:
        raise RuntimeError("the lease is lost")


def repeat(name, request):
    while True:
        for _ in range(50):
            try:
                request()
            except Exception as error:
                report(f"failed: {name}: {error!r} {error.__context__!r}".replace("\n", " "))
            time.sleep(0.005)
        report("progress")


for name, request in [("put", lambda: client.put("python", "v")), ("get", lambda: client.get("python"))] * 2:
    threading.Thread(target=repeat, args=(name, request), daemon=True).start()
repeat("renewal", renew)
