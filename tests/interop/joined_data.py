"""A Python client of a cluster with the joined worker "joined". Prints what it gets, as JSON."""

import json
import sys

from distributed import Client, Variable
from distributed.security import Security


def main(address: str, ca: str, pair: str) -> None:
    security = Security(require_encryption=True, tls_ca_file=ca, tls_client_cert=pair, tls_client_key=pair)
    with Client(address, security=security) as client:
        value = Variable("joined-value").get()
        seen = {"gathered": [len(client.gather(value, direct=direct)) for direct in (False, True)]}
        scattered = client.scatter(b"x" * 100_000, workers=["joined"])
        seen["scattered"] = client.submit(len, scattered).result()
        everywhere = client.scatter(b"y" * 100_000, direct=True)
        client.replicate(everywhere)
        seen["replicas"] = sum(everywhere.key in keys for keys in client.has_what().values())
        client.rebalance()
        try:
            client.scatter(1, workers=["joined"], direct=True)
        except OSError as error:
            seen["refused"] = str(error).rsplit(". ", 1)[-1]
        print(json.dumps(seen))


main(*sys.argv[1:])
