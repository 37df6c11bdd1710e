"""Writes and reads through gRPC's round-robin balancer, and repeats no request; see catchup_test.go.

The arguments are the addresses with commas, root's password or "", and for mTLS the files of the CA, the certificate and the key.
It prints a line for each 20 requests and for each failure.
"""
import pathlib
import sys
import time

import grpc
from etcd3 import etcdrpc

TIMEOUT = 10

addresses, password, *files = sys.argv[1:]
options = [("grpc.lb_policy_name", "round_robin"), ("grpc.max_reconnect_backoff_ms", 200)]
if files:
    ca, cert, key = (pathlib.Path(file).read_bytes() for file in files)
    options.append(("grpc.ssl_target_name_override", "localhost"))
    channel = grpc.secure_channel("ipv4:" + addresses, grpc.ssl_channel_credentials(ca, key, cert), options)
else:
    channel = grpc.insecure_channel("ipv4:" + addresses, options)
metadata = []
if password:
    login = etcdrpc.AuthStub(channel).Authenticate(etcdrpc.AuthenticateRequest(name="root", password=password), TIMEOUT)
    metadata.append(("token", login.token))
kv = etcdrpc.KVStub(channel)

while True:
    for call, request in [(kv.Put, etcdrpc.PutRequest(key=b"python")), (kv.Range, etcdrpc.RangeRequest(key=b"python"))] * 10:
        try:
            call(request, TIMEOUT, metadata=metadata)
        except grpc.RpcError as error:
            print(f"failed: {error.code()}: {error.details()}", flush=True)
        time.sleep(0.05)
    print("progress", flush=True)
