"""Submits graphs that are too large for the scheduler at `sys.argv[1]`, and prints the errors."""

import operator
import sys

from distributed import Client


def print_error(client, graph, keys):
    try:
        client.get(graph, keys)
    except BaseException as error:
        print(str(error).replace("\n", " "))


with Client(sys.argv[1]) as client:
    print_error(client, {f"a-{i}": (len, bytes([i]) * 2**20) for i in range(20)}, [f"a-{i}" for i in range(20)])
    inputs = {f"in-{i}": (operator.neg, i) for i in range(550)}
    outputs = {f"out-{i}": (sum, list(inputs), i) for i in range(550)}
    print_error(client, inputs | outputs, list(outputs))
    print(client.submit(operator.neg, 1).result())
