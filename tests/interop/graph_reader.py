"""Checks of the process in which a Python worker reads graphs.

Arguments: the address of a scheduler without workers, then the names of the classes to run.
"""

import asyncio
import contextlib
import importlib
import os
import pathlib
import socket
import sys
import tempfile
import time
import unittest
import zipfile

import dask
import distributed
import psutil
from distributed import Client, Event, Lock, Nanny, Queue, Semaphore, Variable, Worker
from distributed.utils import import_file

SECONDS = 100
MIB = 2**20


class OnRead:
    """Calls a function in the process that reads the graph. The task gets the result in its place."""

    def __init__(self, function, *args):
        self.call = function, args

    def __reduce__(self):
        return call_unless_in, (os.getpid(), *self.call)


def call_unless_in(client_pid, function, args):
    # The client unpickles arguments too, to compute their tokens.
    return None if os.getpid() == client_pid else function(*args)


def submit_on_read(client, function, *args):
    return client.submit(lambda value: value, OnRead(function, *args), pure=False)


def allocate(mebibytes):
    blocks = [b"x" * MIB for _ in range(mebibytes)]
    time.sleep(SECONDS)  # until this process is killed
    return len(blocks)


def report_and_wait(port, holds_gil):
    """Sends the id of this process to a `Listener`. Then waits until that closes the connection, or for ever."""
    with socket.create_connection(("127.0.0.1", port)) as connection:
        connection.sendall(b"%d\n" % os.getpid())
        if holds_gil:
            importlib.import_module("ctypes").PyDLL(None).sleep(10 * SECONDS)
        connection.recv(1)
    return "read"


def is_reader(process):
    with contextlib.suppress(psutil.Error):  # it has ended
        return any("serve(materialise)" in argument for argument in process.cmdline())


class Listener(contextlib.ExitStack):
    """Holds a graph in the middle of being read."""

    def __init__(self):
        super().__init__()
        self.server = self.enter_context(socket.create_server(("127.0.0.1", 0)))
        self.server.settimeout(SECONDS)
        self.port = self.server.getsockname()[1]

    def accept(self):
        """Returns the process that reads the graph."""
        self.connection = self.enter_context(self.server.accept()[0])
        self.connection.settimeout(SECONDS)
        self.server.close()
        with self.connection.makefile() as lines:
            return psutil.Process(int(lines.readline()))

    def wait_for_exit(self):
        assert self.connection.recv(1) == b""


class Cluster(unittest.TestCase):
    """Starts workers with nannies, and a client, for all checks of a class."""

    workers = 1

    @classmethod
    def setUpClass(cls):
        stack = contextlib.ExitStack()
        cls.addClassCleanup(stack.close)
        cls.folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
        cls.client = stack.enter_context(Client(ADDRESS, timeout=SECONDS))

        async def start():
            options = {"host": "127.0.0.1", "nthreads": 2, "memory_limit": 300 * MIB, "dashboard": False}
            nannies = [Nanny(ADDRESS, local_directory=cls.folder, **options) for _ in range(cls.workers)]
            return await asyncio.gather(*nannies)

        for nanny in cls.client.sync(start):
            stack.callback(cls.client.sync, nanny.close)

    def on_read(self, function, *args):
        return submit_on_read(self.client, function, *args).result(SECONDS)


class Isolation(Cluster):
    def test_class_state_of_tasks_does_not_get_into_graphs(self):
        class Model:
            @classmethod
            def load(cls):
                cls.device = os.getpid()

        self.client.submit(Model.load).result(SECONDS)
        self.assertFalse(self.on_read(hasattr, Model, "device"))

    def test_class_state_of_one_graph_does_not_get_into_the_next(self):
        class Options:
            pass

        self.on_read(setattr, Options, "mode", "fast")
        self.assertFalse(self.on_read(hasattr, Options, "mode"))

    def test_instances_of_two_graphs_have_one_class_in_a_task(self):
        class Point:
            pass

        made = self.client.submit(Point)
        self.assertTrue(self.client.submit(isinstance, made, Point).result(SECONDS))

    def test_one_process_apart_from_the_worker_reads_all_graphs(self):
        pids = {self.on_read(os.getpid) for _ in range(3)}
        self.assertEqual(len(pids), 1)
        self.assertIn(psutil.Process(pids.pop()).ppid(), self.client.run(os.getpid).values())

    def test_handles_and_clients_work_in_tasks(self):
        class Counter:
            def add(self, number):
                return number + 1

        def use(futures, variable, queue, event, lock, semaphore, actor):
            with lock, semaphore:
                queue.put(variable.get() + futures["one"])
            event.set()
            with distributed.worker_client() as own:
                return own.submit(abs, -actor.add(4).result()).result()

        client = self.client
        variable, queue, event = Variable(), Queue(), Event()
        variable.set(2)
        actor = client.submit(Counter, actor=True).result(SECONDS)
        for _ in range(2):  # the second time, the worker has a client
            futures = {"one": client.submit(abs, -1)}
            used = client.submit(use, futures, variable, queue, event, Lock(), Semaphore(), actor, pure=False)
            self.assertEqual([used.result(SECONDS), queue.get(SECONDS), event.is_set()], [5, 3, True])

    def test_p2p_shuffle_in_a_span(self):
        import dask.array as da

        with distributed.span("outer") as span_id:
            array = da.arange(16, chunks=4).reshape(4, 4).rechunk((4, 1), method="p2p")
            self.assertEqual(array.sum().compute(), 120)
            own = self.client.submit(lambda: dask.get_annotations()["span"]["ids"])
            self.assertEqual(list(own.result(SECONDS)), [span_id])


class Environment(Cluster):
    def value_of(self, module):
        return self.on_read(lambda: importlib.import_module(module).VALUE)

    def test_uploaded_files_also_when_uploaded_again(self):
        for value in (1, 2):
            (self.folder / "uploaded.py").write_text(f"VALUE = {value}")
            with zipfile.ZipFile(self.folder / "archive.zip", "w") as archive:
                archive.writestr("zipped/__init__.py", f"VALUE = {value}")
            for name in ("uploaded.py", "archive.zip"):
                self.client.upload_file(str(self.folder / name))
            self.assertEqual([self.value_of("uploaded"), self.value_of("zipped")], [value, value])

    def test_a_module_outside_of_sys_path_also_when_reloaded(self):
        file = self.folder / "preloaded.py"
        for value in (1, 2):
            file.write_text(f"VALUE = {value}")
            self.client.run(lambda: len(import_file(str(file))))
            self.assertEqual(self.value_of("preloaded"), value)

    def test_later_changes_of_path_configuration_and_environment(self):
        folder = self.folder / "added"
        folder.mkdir()
        (folder / "added_later.py").write_text("VALUE = 3")

        def change():
            sys.path.append(str(folder))
            dask.config.set({"own.setting": 4, "unpicklable": sys.stdout})
            os.environ["OWN_VARIABLE"] = "5"
            os.chdir(folder)

        def look():
            return [dask.config.get("own.setting", None), os.environ.get("OWN_VARIABLE"), os.path.basename(os.getcwd())]

        self.assertEqual(self.on_read(look)[:2], [None, None])
        self.client.run(change)
        self.assertEqual([self.value_of("added_later"), *self.on_read(look)], [3, 4, "5", "added"])

    def test_a_graph_may_print(self):
        self.assertEqual(self.on_read(os.write, 1, b"printed\n"), 8)

    def test_a_slow_graph_does_not_hold_up_another_client(self):
        with Listener() as listener, Client(ADDRESS, set_as_default=False) as other:
            slow = submit_on_read(self.client, report_and_wait, listener.port, False)
            listener.accept()
            self.assertEqual(other.submit(abs, -1).result(SECONDS), 1)
            listener.close()
            self.assertEqual(slow.result(SECONDS), "read")


class Failures(Cluster):
    workers = 2

    def setUp(self):
        self.client.wait_for_workers(self.workers, SECONDS)
        self.pids = self.client.run(os.getpid)
        self.kept = self.client.scatter("kept", broadcast=True, hash=False)

    def tearDown(self):
        self.assertEqual(self.client.run(os.getpid), self.pids)
        self.assertEqual(self.client.submit(str.upper, self.kept).result(SECONDS), "KEPT")

    def test_a_graph_that_needs_too_much_memory_fails_alone(self):
        with Listener() as listener:  # the next three graphs wait, and are then read together
            first = self.client.compute(dask.delayed(str)(OnRead(report_and_wait, listener.port, False)))
            listener.accept()
            before = self.client.submit(bytes.upper, b"a" * MIB)
            large = self.client.compute(dask.delayed(str)(OnRead(allocate, 600)))
            after = self.client.submit(bytes.upper, b"b" * MIB)
        with self.assertRaisesRegex(MemoryError, "too much memory.* 300.00 MiB.*smaller parts.*--memory-limit"):
            large.result(SECONDS)
        self.assertTrue(self.client.gather([first, before, after]) == ["read", b"A" * MIB, b"B" * MIB])

    def test_a_failed_allocation_names_memory(self):
        with self.assertRaisesRegex(MemoryError, "could not allocate"):
            self.client.compute(dask.delayed(len)(OnRead(bytearray, 2**60))).result(SECONDS)

    def test_a_graph_with_too_much_data_is_not_sent_to_a_worker(self):
        with self.assertRaisesRegex(Exception, "too little free memory.*Scatter"), self.assertWarns(UserWarning):
            self.client.submit(len, bytes(160 * MIB), pure=False).result(SECONDS)

    def test_tasks_that_do_not_fit_into_the_worker_are_not_received(self):
        self.client.run(lambda: setattr(sys, "ballast", b"x" * (150 * MIB)))
        try:
            with self.assertRaisesRegex(MemoryError, "its tasks take"):
                self.client.compute(dask.delayed(len)(OnRead(bytes, 45 * MIB))).result(SECONDS)
        finally:
            self.client.run(lambda: delattr(sys, "ballast"))

    def test_a_graph_that_crashes_its_reader_fails(self):
        with self.assertRaisesRegex(ChildProcessError, "ended with code 7"):
            self.client.compute(dask.delayed(str)(OnRead(os._exit, 7))).result(SECONDS)

    def test_a_killed_reader_is_replaced(self):
        psutil.Process(self.on_read(os.getpid)).kill()
        self.assertEqual(self.client.submit(abs, -1, pure=False).result(SECONDS), 1)


class BusyWorker(Cluster):
    workers = 1

    def test_a_graph_is_read_at_most_twice_while_another_client_submits(self):
        def crash(path):
            with open(path, "a") as file:
                file.write("x")
            time.sleep(0.2)  # a slow graph, so that requests of the other client queue up behind it
            os._exit(7)

        with tempfile.TemporaryDirectory() as folder, Client(self.client.scheduler.address) as other:
            reads = pathlib.Path(folder, "reads")
            reads.touch()
            other.submit(abs, 1, pure=False).result(SECONDS)
            crashing = self.client.compute(dask.delayed(str)(OnRead(crash, str(reads))))
            while not crashing.done() and len(reads.read_text()) < 4:
                other.submit(abs, 1, pure=False).result(SECONDS)
            self.assertIsInstance(crashing.exception(SECONDS), ChildProcessError)
            self.assertLessEqual(len(reads.read_text()), 2)


class Lifetime(unittest.TestCase):
    def test_the_first_worker_starts_the_reader_of_the_first_graph_when_it_joins(self):
        async def start():
            return await Worker(ADDRESS, host="127.0.0.1", nthreads=1, dashboard=False)

        def readers():
            return [child.pid for child in psutil.Process().children() if is_reader(child)]

        with Client(ADDRESS) as client, contextlib.ExitStack() as stack:
            for _ in range(4):
                stack.callback(client.sync, client.sync(start).close)
            deadline = time.monotonic() + SECONDS
            while not (early := readers()):
                self.assertLess(time.monotonic(), deadline, "no reader started")
                time.sleep(0.01)
            first = client.compute(dask.delayed(int)(OnRead(os.getpid))).result(SECONDS)
            self.assertEqual([early, readers()], [[first], [first]])

    def test_a_busy_reader_ends_when_its_worker_closes_and_the_next_worker_reads_the_graph(self):
        async def start():
            return await Worker(ADDRESS, host="127.0.0.1", nthreads=1, dashboard=False)

        def wait_once(file, port):
            if os.path.exists(file):
                return "read again"
            pathlib.Path(file).touch()
            return report_and_wait(port, False)

        with Client(ADDRESS) as client, Listener() as listener, tempfile.TemporaryDirectory() as folder:
            worker = client.sync(start)
            future = submit_on_read(client, wait_once, f"{folder}/read", listener.port)
            listener.accept()
            client.sync(worker.close)
            listener.wait_for_exit()
            worker = client.sync(start)
            self.assertEqual(future.result(SECONDS), "read again")
            idle = psutil.Process(submit_on_read(client, os.getpid).result(SECONDS))
            client.sync(worker.close)
            self.assertFalse(idle.is_running())

    def test_a_busy_reader_ends_when_its_worker_is_killed(self):
        command = [sys.executable, "-m", "distributed.cli.dask_worker", ADDRESS, "--no-nanny", "--no-dashboard"]
        worker = psutil.Popen([*command, "--host", "127.0.0.1"])
        self.addCleanup(worker.wait)
        with Client(ADDRESS) as client, Listener() as listener:
            try:
                future = submit_on_read(client, report_and_wait, listener.port, sys.platform == "linux")
                self.assertEqual(listener.accept().ppid(), worker.pid)
            finally:
                worker.kill()
            listener.wait_for_exit()
            self.assertEqual(future.status, "pending")


if __name__ == "__main__":
    ADDRESS = sys.argv.pop(1)
    unittest.main()
