"""The same program as one_task.ts, for Python."""

from distributed import Client

if __name__ == "__main__":
    with Client(dashboard_address=None) as client:
        print(client.submit(lambda x: x + 1, 41, pure=False).result())
