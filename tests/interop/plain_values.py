"""Shares plain values through a scheduler. Arguments: address, and the steps "write" and "read" to take.

The step "read" prints the repr of everything that comes back, as JSON.
"""

import datetime
import json
import sys

from distributed import Client, Queue, Variable, get_worker

VALUES = {
    "float": 2.0,
    "numbers": [0.0, -0.0, 1e300, 2.0**53, 0.5, float("inf"), float("nan"), 2, 2**64 - 1, -(2**63), True],
    "order": {"scale": 2.0, "2025": "b", "2024": "a"},
    "keys": {"b": 0, "7": 1, "3": 2, 9: 3, 1: 4, 2.0: 5, (1, 2.0): 6, b"x": 7, None: 8},
    "marked": {"\x01[1]": "\x01[2]", "\x01": '\x01"a"'},
    "set": {2.0},
    "buffers": {2.0: b"x", "\x01[1]": b"y"},
    "pickled": {"10": datetime.date(2026, 1, 2), "9": 1.0},
    "large": {str(i): float(i) for i in range(10_000, 0, -1)},
}


def write(client):
    queue = Queue("values")
    for name, value in VALUES.items():
        Variable(name).set(value)
        queue.put(value)
        client.publish_dataset(value, name=name)
        client.set_metadata(["values", name], value)
    for name in ["2", "1"]:
        client.set_metadata(["paths", name], 1.0)


def read(client):
    queue = Queue("values")
    found = {"paths": client.get_metadata("paths"), "default": client.get_metadata("none", 1.0)}
    found["entry"] = client.get_metadata(["values", "order", "2024"])
    for name in VALUES:
        found[f"variable {name}"] = Variable(name).get()
        found[f"queue {name}"] = queue.get()
        found[f"dataset {name}"] = client.get_dataset(name)
        found[f"metadata {name}"] = client.get_metadata(["values", name])
    queue.close()
    client.log_event("client", VALUES["order"])
    client.submit(lambda value: get_worker().log_event("worker", value), VALUES["order"]).result()
    for topic in ["client", "worker"]:
        [(_, event)] = client.get_events(topic)
        found[f"{topic} event"] = {**event, "worker": "worker" in event}
    print(json.dumps({name: repr(value) for name, value in found.items()}))


if __name__ == "__main__":
    address, *steps = sys.argv[1:]
    with Client(address) as client:
        for step in steps:
            {"write": write, "read": read}[step](client)
