"""pytest plugin: runs Dask's own tests with a scheduler that is another process.

Dask's fixtures make a cluster in the process of the test. Here the scheduler is started by a command instead; clients
and workers stay Python's. The command is in SCHEDULER, and may be Dask's own (`dask scheduler --no-dashboard`): what
this plugin changes holds for every scheduler. Further variables:

ONLY      file with the ids of the tests to run
RESULTS   file that gets a line for each test: outcome, seconds, id and reason, separated by tabs
CERTS     folder with certificates under the names of Dask's own, which are X.509 v1
SECONDS   limit for each test
"""

import ast
import asyncio
import contextlib
import ctypes
import gc
import inspect
import multiprocessing
import os
import re
import shlex
import signal
import subprocess
import textwrap
import types

import dask
import distributed.utils_test as fixtures
import pytest
from distributed.core import Status, rpc

COMMAND = shlex.split(os.environ["SCHEDULER"])
LIMIT = int(os.environ.get("SECONDS", "30"))
# Each process of a synchronous test would import these anew, which takes longer than the test. Not `utils_test`: it
# starts a thread, which a fork lacks. Nannies spawn their workers as ever.
FORKS = multiprocessing.get_context("forkserver")
FORKS.set_forkserver_preload(["distributed", "dask.array", "pytest"])
SECTIONS = ("distributed", "array", "dataframe", "optimization", "tokenize", "admin")


def environment():
    """A test's `dask.config.set` as DASK_ variables: another process does not see it."""
    variables = dict(os.environ)

    def add(path, value):
        if isinstance(value, dict) and value:
            for name, inner in value.items():
                add((*path, str(name)), inner)
        elif value is None or isinstance(value, (bool, int, float, str, list)):
            name = "__".join(path).replace("-", "_").replace(".", "__").upper()
            variables["DASK_" + name] = repr(value)

    for section in SECTIONS:
        if section in dask.config.config:
            add((section,), dask.config.config[section])
    return variables


def command(security, port):
    given = [*COMMAND, "--host", "127.0.0.1", "--port", str(port)]
    if security:
        given += ["--protocol", "tls", "--tls-ca-file", security.tls_ca_file, "--tls-cert", security.tls_scheduler_cert]
        if security.tls_scheduler_key:
            given += ["--tls-key", security.tls_scheduler_key]
    return given


def address_in(line):
    found = re.search(r"Scheduler at:\s+(\S+)", line)
    return found and found.group(1)


def die_with_parent():
    ctypes.CDLL(None).prctl(1, signal.SIGKILL)


# Synchronous tests start their scheduler in a process of its own already.
def run_scheduler(queue, count, config, port=0, **kwargs):
    with dask.config.set(config):
        process = subprocess.Popen(
            command(kwargs.get("security"), port),
            stdout=subprocess.DEVNULL,
            stderr=subprocess.PIPE,
            text=True,
            preexec_fn=die_with_parent,
            env=environment(),
        )
    for line in process.stderr:
        if address := address_in(line):
            for _ in range(count):
                queue.put(address)
            break
    for line in process.stderr:
        pass
    process.wait()


class SchedulerProcess:
    """What asynchronous tests get in place of a Scheduler: its address, and who is registered."""

    live = set()
    _instances = set()
    validate = False
    id = "Scheduler-process"
    status = Status.running

    def __init__(self, security=None, port=0, host="127.0.0.1", **kwargs):
        self.security, self.port = security, port
        self.workers, self.stream_comms, self.tasks, self.clients = {}, {}, {}, {}

    def __await__(self):
        return self.start().__await__()

    async def start(self):
        for other in list(SchedulerProcess.live):
            await other.close()  # left behind when its workers did not come up, and the fixture tried again
        SchedulerProcess.live.add(self)
        self.process = await asyncio.create_subprocess_exec(
            *command(self.security, self.port),
            stdout=asyncio.subprocess.DEVNULL,
            stderr=asyncio.subprocess.PIPE,
            preexec_fn=die_with_parent,
            env=environment(),
        )
        while True:
            line = (await self.process.stderr.readline()).decode()
            if not line:
                pytest.fail("the scheduler ended at its start")
            if address := address_in(line):
                break
        self.address = address
        self.starting = True
        self.background = [asyncio.create_task(self.drain()), asyncio.create_task(self.follow())]
        return self

    async def drain(self):
        while await self.process.stderr.readline():
            pass

    async def follow(self):
        """The fixture waits until its workers are registered."""
        args = self.security.get_connection_args("client") if self.security else None
        while self.starting:
            with contextlib.suppress(Exception):
                async with rpc(self.address, connection_args=args) as scheduler:
                    identity = await scheduler.identity(n_workers=-1)
                self.workers = {
                    worker: types.SimpleNamespace(address=worker, status=Status.running)
                    for worker in identity["workers"]
                }
            await asyncio.sleep(0.05)

    async def close(self, *args, **kwargs):
        SchedulerProcess.live.discard(self)
        if self.process.returncode is None:
            self.process.kill()
        await self.process.wait()
        for task in self.background:
            task.cancel()

    def stop(self):
        pass

    def get_events(self, *args):
        return ()


async def start_cluster(*args, start=fixtures.start_cluster, **kwargs):
    """Only the start needs to know who is registered: no test that counts looks into its scheduler."""
    scheduler, workers = await start(*args, **kwargs)
    scheduler.starting = False
    return scheduler, workers


if "CERTS" in os.environ:
    fixtures.certs_dir = os.environ["CERTS"]
fixtures.run_scheduler = run_scheduler
fixtures.get_mp_context = lambda: FORKS
fixtures.Scheduler = SchedulerProcess
fixtures.start_cluster = start_cluster
fixtures.check_process_leak = lambda **kwargs: contextlib.nullcontext()
fixtures.validate_state = lambda *args: None

_defaults = dict(zip(fixtures.gen_cluster.__code__.co_varnames, fixtures.gen_cluster.__defaults__))
_defaults["timeout"] = LIMIT
fixtures.gen_cluster.__defaults__ = tuple(_defaults.values())

PYTHON_IN_SCHEDULER = {
    "run_on_scheduler",
    "SchedulerPlugin",
    "register_scheduler_plugin",
    "unregister_scheduler_plugin",
    "dask_scheduler",
    "register_scheduler",
}
OWN_SCHEDULER = {"Scheduler", "LocalCluster", "SpecCluster", "SchedulerState"}


def reason_against(function):
    """None if a test speaks to its scheduler only over the address; else why it does not count."""
    tree = ast.parse(textwrap.dedent(inspect.getsource(function)))
    nodes = list(ast.walk(tree))
    names = {node.id for node in nodes if isinstance(node, ast.Name)}
    names |= {node.attr for node in nodes if isinstance(node, ast.Attribute)}
    calls = {node.func.id for node in nodes if isinstance(node, ast.Call) and isinstance(node.func, ast.Name)}
    decorators = [ast.unparse(one) for one in tree.body[0].decorator_list]
    parameters = [one.arg for one in tree.body[0].args.args]
    if (names | set(parameters)) & PYTHON_IN_SCHEDULER:
        return "runs Python in the scheduler"
    if calls & OWN_SCHEDULER:
        return "makes a scheduler of its own"
    if any("scheduler_kwargs" in one or ("Worker=" in one and "Nanny" not in one) for one in decorators):
        return "needs a special class"
    cluster = next((one for one in decorators if one.startswith(("gen_cluster", "gen_tls_cluster"))), None)
    if cluster is None:
        return None
    place = 1 if "client=True" in cluster.replace(" ", "") else 0
    scheduler = parameters[place] if len(parameters) > place else "s"
    uses = sum(isinstance(one, ast.Name) and one.id == scheduler for one in nodes)
    addresses = sum(
        isinstance(one, ast.Attribute)
        and isinstance(one.value, ast.Name)
        and one.value.id == scheduler
        and one.attr == "address"
        for one in nodes
    )
    return None if uses == addresses else "looks into the scheduler"


def id_of(item):
    return item.nodeid.rsplit("/", 1)[-1].replace("\n", " ")


def pytest_collection_modifyitems(items):
    path = os.environ.get("ONLY")
    if path:
        with open(path) as file:
            only = set(file.read().split("\n"))
        items[:] = [item for item in items if id_of(item) in only]
    else:
        items[:] = [item for item in items if reason_against(inspect.unwrap(item.function)) is None]


def pytest_collection_finish():
    """This process gets Python's usual collector back, which need not search what was imported."""
    gc.freeze()
    gc.set_threshold(700)


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_protocol(item, nextitem):
    def on_alarm(*args):
        raise TimeoutError("the test takes too long")

    signal.signal(signal.SIGALRM, on_alarm)
    signal.alarm(2 * LIMIT)
    yield
    signal.alarm(0)


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item, call):
    report = (yield).get_result()
    result = item.__dict__.setdefault("_result", {"outcome": "passed", "seconds": 0.0, "reason": ""})
    result["seconds"] += call.duration
    if report.failed:
        crash = getattr(report.longrepr, "reprcrash", None)
        text = getattr(crash, "message", None) or str(call.excinfo.value if call.excinfo else report.longrepr)
        result.update(outcome="failed", reason=" ".join(text.split())[:300])
    elif report.skipped:
        result.update(outcome="skipped")
    if report.when == "teardown" and "RESULTS" in os.environ:
        with open(os.environ["RESULTS"], "a") as file:
            seconds = f"{result['seconds']:.1f}"
            file.write("\t".join([result["outcome"], seconds, id_of(item), result["reason"]]) + "\n")
