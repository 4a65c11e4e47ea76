"""A network with delays between machines that are network namespaces of Linux.

    unshare --user --map-root-user python3 relay.py CLIENT_MS CLUSTER_MS

The numbers are round trips: between a client and the cluster, and within the cluster. It prints the machines
as JSON, and passes their packets on until its stdin ends.
"""

import ctypes
import fcntl
import heapq
import itertools
import json
import os
import select
import socket
import struct
import subprocess
import sys
import time

CLIENTS = ["client", "firewalled"]
MACHINES = ["scheduler", "worker-0", "worker-1", *CLIENTS]
# Large packets keep the relay's share of the processor small.
MTU = 16_000
CLONE_NEWNET, TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x40000000, 0x400454CA, 0x1, 0x1000


def add_machine(host):
    """Makes a namespace. Returns its file, and the device from which its packets are read."""
    if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNET) != 0:
        raise OSError(ctypes.get_errno(), "Cannot make a network namespace")
    device = os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK)
    fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH", b"tun0", IFF_TUN | IFF_NO_PI))
    script = f"link set lo up\nlink set tun0 mtu {MTU} txqueuelen 10000 up\naddress add {host}/24 dev tun0"
    subprocess.run(["ip", "-batch", "-"], input=script, text=True, check=True)
    return f"/proc/{os.getpid()}/fd/{os.open('/proc/self/ns/net', os.O_RDONLY)}", device


def one_way(source, target):
    """Seconds that a packet takes; None if it is dropped."""
    if "firewalled" in (source, target) and "scheduler" not in (source, target):
        return None
    return float(sys.argv[1 if source in CLIENTS or target in CLIENTS else 2]) / 2000


def relay(routes):
    under_way, numbers = [], itertools.count()
    while True:
        while under_way and under_way[0][0] <= time.monotonic():
            _, _, device, packet = heapq.heappop(under_way)
            os.write(device, packet)
        wait = max(under_way[0][0] - time.monotonic(), 0) if under_way else None
        for source in select.select([0, *routes], [], [], wait)[0]:
            if source == 0:
                return
            packet = os.read(source, MTU)
            device, seconds = routes[source].get(packet[16:20], (None, None))
            if seconds is not None:
                heapq.heappush(under_way, (time.monotonic() + seconds, next(numbers), device, packet))


hosts = {name: f"10.9.0.{1 + i}" for i, name in enumerate(MACHINES)}
files, devices = {}, {}
for name in MACHINES:
    files[name], devices[name] = add_machine(hosts[name])
print(json.dumps({name: {"host": hosts[name], "namespace": files[name]} for name in MACHINES}), flush=True)
relay(
    {
        devices[source]: {socket.inet_aton(hosts[to]): (devices[to], one_way(source, to)) for to in MACHINES}
        for source in MACHINES
    }
)
