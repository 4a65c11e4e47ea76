"""Starts and supervises the reader processes of a Python worker. Runs in the worker.

The worker can't read graphs in its own process. cloudpickle keeps one class object per process, so state that
tasks store on a class would be pickled into new tasks. And a large graph would use up the worker's memory.

The entry point is `make_tasks_of_graphs`. It takes a MessagePack list of packed graphs and their large frames.
It returns frames: a MessagePack list with an answer for each graph, then the large frames of the answers.
"""

import asyncio
import logging
import os
import pickle
import subprocess
import sys
import threading
import types
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import dask.config
import msgpack
import psutil
from dask.utils import format_bytes
from distributed.protocol import Serialized
from distributed.system import MEMORY_LIMIT
from prelude import ALWAYS_FITS_BYTES, OUT_OF_MEMORY

SOURCES = ()  # of reader_process.py and materialise.py; set by load_reader_pool.py
EXECUTOR = "dask-graphs"
# Bytes that a reader may always use: Python, Dask and pandas need most of them.
MEMORY_MIN = 256 * 2**20
# Seconds between checks of a reader's memory.
WATCH_SECONDS = 0.02
# Seconds that a request waits for the busy reader before it starts another one.
WAIT_SECONDS = 3
UPLOADED = (".py", ".pyc", ".egg", ".zip", ".pyz")
# The worker's sys.path comes first, so that no file in the working directory hides a standard module.
START = """import sys; sys.path[:] = sys.argv[1:]
import pickle
reader, materialise = pickle.load(sys.stdin.buffer)
exec(reader)
serve(materialise)"""


def too_large(reason):
    return MemoryError(
        f"This graph needs too much memory to be read: {reason}. Submit it in smaller parts, use fewer and "
        "larger chunks, scatter large data first, or give the workers more memory (--memory-limit)."
    )


def module_specs():
    """The import spec of each module of the worker. importlib.reload gives a module a new spec."""
    # getattr would load lazy modules.
    namespace = types.ModuleType.__dict__["__dict__"].__get__
    modules = sys.modules.copy().items()
    return {name: namespace(one).get("__spec__") for name, one in modules if issubclass(type(one), types.ModuleType)}


def uploaded_files(worker):
    files = {}
    with suppress(OSError), os.scandir(worker.local_directory) as entries:
        for entry in entries:
            if entry.name.endswith(UPLOADED):
                files[entry.name] = entry.stat().st_mtime_ns, entry.stat().st_size
    return files


def context_of(specs):
    """The worker's path, directory, environment, config and modules, sent to the reader with each request."""
    config, cwd = {}, os.curdir
    for name, value in dask.config.config.copy().items():
        if name != "scheduler":  # may name a client of the worker, and the reader has none
            with suppress(Exception):  # can't be pickled
                config[name] = pickle.dumps(value)
    with suppress(OSError):
        cwd = os.getcwd()
    top_level = ((name, spec) for name, spec in specs.items() if "." not in name)
    modules = {name: spec.origin for name, spec in top_level if getattr(spec, "has_location", False)}
    return {"path": list(sys.path), "cwd": cwd, "environ": dict(os.environ), "config": config, "modules": modules}


class Reader:
    """A child process that reads graphs, one request at a time."""

    def __init__(self, worker):
        self.worker, self.specs, self.uploads = worker, {}, uploaded_files(worker)
        self.is_used, self.error = False, None
        # Not multiprocessing: the worker of a nanny is a daemon, and a fork would inherit the state of classes.
        command = [sys.executable, "-c", START, *map(str, sys.path)]
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self.reading, self.stopped = threading.Event(), threading.Event()
        threading.Thread(target=self.watch_memory, name=f"{EXECUTOR}-memory", daemon=True).start()

    def is_outdated(self, specs):
        """Whether the reader may hold a module that the worker has replaced."""
        is_reloaded = any(specs.get(name) is not spec for name, spec in self.specs.items())
        return is_reloaded or uploaded_files(self.worker) != self.uploads

    def watch_memory(self):
        with suppress(psutil.Error):  # the reader has ended
            reader, own = psutil.Process(self.process.pid), psutil.Process()
            while self.reading.wait() and not self.stopped.wait(WATCH_SECONDS):
                if not self.reading.is_set():
                    continue
                # On Windows, the Python of a virtual environment only launches the real one.
                parts = [reader, *reader.children()] if os.name == "nt" else [reader]
                used = sum(part.memory_info().rss for part in parts)
                # MEMORY_LIMIT knows the limit of a container.
                free = min(psutil.virtual_memory().available, MEMORY_LIMIT - own.memory_info().rss - used)
                limit = max(MEMORY_MIN, min(self.worker.memory_manager.memory_limit or free, free))
                if used > limit:
                    self.error = too_large(f"worker {self.worker.address} stopped reading it at {format_bytes(limit)}")
                    self.process.kill()

    def send(self, message):
        pickle.dump(message, self.process.stdin, protocol=5)
        self.process.stdin.flush()

    def read(self, specs, graphs, given):
        """Returns answers and their large frames. Raises MemoryError or ChildProcessError; then call stop."""
        self.specs = specs
        self.reading.set()
        try:
            if not self.is_used:
                self.send(SOURCES)
                for line in self.process.stdout:  # sitecustomize may print first
                    if line.endswith(b"ready\n"):
                        break
            self.is_used = True
            self.send((context_of(specs), graphs, given))
            self.check_fits(pickle.load(self.process.stdout))
            return pickle.load(self.process.stdout)
        except (OSError, EOFError, pickle.UnpicklingError):
            raise self.why_ended() from None
        finally:
            self.reading.clear()

    def check_fits(self, size):
        limit = self.worker.memory_manager.memory_limit
        if limit and size > ALWAYS_FITS_BYTES and 2 * size > limit - psutil.Process().memory_info().rss:
            raise too_large(f"its tasks take {format_bytes(size)}, too much for worker {self.worker.address}")

    def why_ended(self):
        with suppress(subprocess.TimeoutExpired):
            self.process.wait(WAIT_SECONDS)
        code = self.process.returncode
        if code in (OUT_OF_MEMORY, -9):  # the OOM killer sends SIGKILL
            how = "was killed, probably by the OOM killer" if code < 0 else "could not allocate enough"
            return self.error or too_large(f"the process that read it for worker {self.worker.address} {how}")
        return self.error or ChildProcessError(
            f"The process that reads graphs for worker {self.worker.address} ended with code {code} while it read "
            "this graph. Code that runs when the graph is unpickled may have crashed; see the worker's stderr."
        )

    def stop(self):
        self.stopped.set()
        self.reading.set()  # wakes watch_memory, which then ends
        self.process.kill()
        self.process.wait()
        for pipe in (self.process.stdin, self.process.stdout):
            with suppress(OSError):
                pipe.close()


class Readers(ThreadPoolExecutor):
    """The readers of a worker, and the threads that wait for them. A worker shuts its executors down when it closes."""

    def __init__(self, worker):
        super().__init__(thread_name_prefix=EXECUTOR)
        self.worker, self.is_closed = worker, False
        self.idle, self.busy = None, set()
        self.changed, self.turn = threading.Condition(), threading.Lock()

    def take(self, specs, needs_new):
        # There is one reader, unless a slow graph would hold up others. Requests wait for it one at a time.
        with self.turn, self.changed:
            self.changed.wait_for(lambda: self.idle or not self.busy, WAIT_SECONDS)
            if self.is_closed:
                raise RuntimeError("The worker is closing")
            reader, self.idle = self.idle, None
            if reader and (needs_new or reader.is_outdated(specs)):
                reader.stop()
                reader = None
            reader = reader or Reader(self.worker)
            self.busy.add(reader)
            return reader

    def release(self, reader, is_usable):
        with self.changed:
            self.busy.remove(reader)
            self.changed.notify()
            if is_usable and not self.idle and not self.is_closed:
                self.idle = reader
                return
        reader.stop()

    def read(self, graphs, frames, is_retry=False):
        """Returns an answer for each graph, and appends the large frames of the answers to frames."""
        specs = module_specs()
        reader = self.take(specs, needs_new=is_retry)
        was_used, answers = reader.is_used, None
        try:
            answers, made = reader.read(specs, graphs, frames)
            frames += made
            return answers
        except (MemoryError, ChildProcessError) as error:
            failure = pickle.dumps(error)
        finally:
            self.release(reader, is_usable=answers is not None)
        # Fail a graph only if it crashed a new reader that read nothing else; otherwise retry each graph alone.
        if was_used or len(graphs) > 1 or self.is_closed:
            return [answer for graph in graphs for answer in self.read([graph], frames, is_retry=True)]
        return [msgpack.dumps({"exception": failure})]

    def reply(self, graphs, given):
        frames = list(given)
        answers = self.read(msgpack.loads(graphs), frames)
        packed = b"".join([msgpack.Packer().pack_array_header(len(answers)), *answers])
        return Serialized({}, [packed, *frames[len(given) :]])

    def shutdown(self, wait=True):
        with self.changed:
            self.is_closed = True
            for reader in self.busy:
                reader.process.kill()  # its thread stops it
            if self.idle:
                self.idle.stop()
        super().shutdown(wait=False)


def is_closing(worker):
    return worker.status.name in ("closing", "closed")


async def make_tasks_of_graphs(graphs, *given, dask_worker):
    # Not the threads of the event loop: tasks that wait for a graph can hold them all, by asyncio.to_thread.
    if EXECUTOR not in dask_worker.executors and not is_closing(dask_worker):
        dask_worker.executors[EXECUTOR] = Readers(dask_worker)
    try:
        readers = dask_worker.executors[EXECUTOR]
        return await asyncio.get_running_loop().run_in_executor(readers, readers.reply, graphs, given)
    except Exception:
        if is_closing(dask_worker):  # close the connection: the scheduler then waits for another worker
            raise asyncio.CancelledError from None
        raise


# Dask logs each call of "run", which would be a line for each submit.
logging.getLogger("distributed.worker").addFilter(
    lambda record: record.funcName != "run" or record.args != ("make_tasks_of_graphs",)
)
