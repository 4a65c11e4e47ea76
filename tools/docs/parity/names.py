"""Prints the public names of `distributed` as JSON: what `docs/reference/parity.md` compares with."""

import inspect
import json

import click
import dask.config
import distributed
from distributed import Client, Future, LocalCluster, Security, as_completed
from distributed.cli import dask_scheduler, dask_worker


def members(cls: type) -> list[str]:
    return sorted(name for name, _ in inspect.getmembers(cls) if not name.startswith("_"))


def flags(command: click.Command) -> list[str]:
    options = [parameter for parameter in command.params if isinstance(parameter, click.Option)]
    return sorted(flag for option in options for flag in [*option.opts, *option.secondary_opts])


def leaves(section: dict, prefix: str = "") -> list[str]:
    found = []
    for name, value in section.items():
        path = f"{prefix}{name}"
        found += leaves(value, f"{path}.") if isinstance(value, dict) and value else [path]
    return found


print(
    json.dumps(
        {
            "version": distributed.__version__,
            "Client": members(Client) + ["recreate_error_locally", "recreate_task_locally"],  # set per instance
            "Future": members(Future),
            "as_completed": members(as_completed),
            "LocalCluster": members(LocalCluster),
            "Security": members(Security) + sorted(inspect.signature(Security.__init__).parameters)[0:0],
            "distributed": sorted(set(distributed.__all__) - {"Client", "Future", "LocalCluster", "Security"}),
            "dask scheduler": flags(dask_scheduler.main),
            "dask worker": flags(dask_worker.main),
            "configuration": sorted(leaves(dask.config.get("distributed"), "distributed.")),
        }
    )
)
