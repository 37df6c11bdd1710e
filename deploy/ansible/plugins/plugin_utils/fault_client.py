"""The program of --inject and --heal: fault_client.py DIRECTORY inject|heal. It passes the request to each target's fault_agent."""

import os
import socket
import sys


def main(directory: str, verb: str) -> int:
    os.chdir(directory)  # a socket's path is limited to about 100 bytes
    connections, replies = {}, {}
    for name in os.environ["DRILL_TARGETS"].split():
        try:
            connection = socket.socket(socket.AF_UNIX)
            connection.connect(name + ".socket")
            connection.sendall(f"{verb} {os.environ['DRILL_OTHERS']}\n".encode())
            connections[name] = connection
        except OSError as error:
            replies[name] = f"it is not in the inventory, or the playbook has ended: {error}"
    replies.update({name: connection.makefile().read() for name, connection in connections.items()})
    for name, reply in replies.items():
        print(f"{name}: {reply}")
    return 0 if set(replies.values()) == {"done"} else 1


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
