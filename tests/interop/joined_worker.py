"""Has a Python worker and a Python client fetch a value from the joined worker. Prints what they got."""

import json
import sys

from distributed import Client
from distributed.security import Security


def main(address: str, ca: str, pair: str) -> None:
    security = Security(require_encryption=True, tls_ca_file=ca, tls_client_cert=pair, tls_client_key=pair)
    with Client(address, security=security) as client:
        value = client.scatter(b"x" * 100_000, workers=["joined"], direct=True)
        fetched = client.gather(value, direct=True)
        length = client.submit(len, value, workers=["python"]).result()
        print(json.dumps([len(fetched), length]))


main(*sys.argv[1:])
