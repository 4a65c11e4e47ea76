"""Submits a task that waits for a worker, and one more, and prints their errors.

Arguments: the scheduler's address, then the files of the CA, the certificate and the key.
"""

import operator
import sys

from distributed import Client, Security

address, ca, cert, key = sys.argv[1:]
security = Security(tls_ca_file=ca, tls_client_cert=cert, tls_client_key=key, require_encryption=True)
with Client(address, security=security) as client:
    waiting = client.submit(operator.neg, 1)
    print(repr(waiting.exception()))
    print(repr(client.submit(operator.neg, 2).exception()))
