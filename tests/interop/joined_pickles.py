"""A Python client that gets pickles by way of joined workers. Prints the outcomes, as JSON."""

import json
import os
import sys

from distributed import Client, Variable
from distributed.security import Security


class Call:
    """Unpickling it calls a function, and gives a number."""

    def __reduce__(self):
        return os.getpid, ()


def outcome(get) -> str:
    try:
        return repr(get())
    except Exception as error:
        return "refused" if "joined by token" in str(error) else type(error).__name__


def main(address: str, ca: str, pair: str, worker: str) -> None:
    security = Security(require_encryption=True, tls_ca_file=ca, tls_client_cert=pair, tls_client_key=pair)
    with Client(address, security=security) as client:
        if worker == "fake":
            print(json.dumps(type(Variable("failed").get().exception()).__name__))
            return
        call, plain = (client.scatter([value], workers=[worker])[0] for value in (Call(), (1.0, {"a": None})))
        futures = [client.submit(str, call), call, client.submit(str, plain), plain]
        print(json.dumps([outcome(future.result) for future in futures]))


main(*sys.argv[1:])
