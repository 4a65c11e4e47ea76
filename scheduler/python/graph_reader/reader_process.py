"""The reader: a child process of a Python worker that turns graphs into task rows.

Requests are pickles on its stdin. For each, it writes two pickles to its stdout: the size of the reply in bytes,
and the reply.
"""

import gc
import importlib
import importlib.util
import os
import pickle
import queue
import signal
import sys
import threading
from contextlib import suppress
from prelude import OUT_OF_MEMORY

PR_SET_PDEATHSIG = 1


class WorkerModules:
    """Finds modules that the worker has imported from outside of sys.path, such as preload scripts."""

    def __init__(self):
        self.files = {}

    def find_spec(self, name, path=None, target=None):
        file = self.files.get(name)
        return importlib.util.spec_from_file_location(name, file) if file and os.path.isfile(file) else None


def receive(stream, requests):
    try:
        while True:
            requests.put(pickle.load(stream))
    except MemoryError:
        os._exit(OUT_OF_MEMORY)
    finally:  # the worker has ended
        os._exit(0)


def set_up_process():
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # Ctrl-C reaches the whole group; the worker handles it
    if sys.platform == "linux":
        # End with the worker even while C code holds the GIL, and be the first choice of the OOM killer.
        with suppress(ImportError, OSError, AttributeError):
            import ctypes
            ctypes.CDLL(None).prctl(PR_SET_PDEATHSIG, signal.SIGKILL)
        with suppress(OSError), open("/proc/self/oom_score_adj", "w") as file:
            file.write("1000")
    streams = open(os.dup(0), "rb"), open(os.dup(1), "wb")  # noqa: SIM115
    # Code in a graph must not read or write the pipes.
    os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
    os.dup2(2, 1)
    sys.stdout = sys.stderr
    return streams


def adopt(context, previous, modules):
    """Applies the parts of the worker's context that changed since the previous request."""
    import dask.config
    modules.files = context["modules"]
    if context["path"] != previous.get("path"):
        sys.path[:] = context["path"]
    if context["cwd"] != previous.get("cwd"):
        with suppress(OSError):
            os.chdir(context["cwd"])
    if context["environ"] != previous.get("environ"):
        os.environ.clear()
        os.environ.update(context["environ"])
    importlib.invalidate_caches()
    if context["config"] != previous.get("config"):
        dask.config.refresh(paths=[], env={})  # keeps the defaults of modules that only the reader has imported
        for name, pickled in context["config"].items():
            with suppress(Exception):  # an object that only the worker can unpickle
                dask.config.update(dask.config.config, {name: pickle.loads(pickled)})


def serve(materialise_source):
    incoming, outgoing = set_up_process()
    requests, modules, previous = queue.SimpleQueue(), WorkerModules(), {}
    outgoing.write(b"ready\n")
    outgoing.flush()
    threading.Thread(target=receive, args=(incoming, requests), daemon=True).start()
    gc.disable()  # imports make many objects and little garbage
    names = {"__name__": "dask_graphs"}
    exec(materialise_source, names)  # noqa: S102
    gc.freeze()
    gc.enable()
    sys.meta_path.append(modules)
    while True:
        context, graphs, given = requests.get()
        adopt(context, previous, modules)
        previous = context
        try:
            answers, made = names["answer_all"](graphs, given)
        except MemoryError:
            os._exit(OUT_OF_MEMORY)
        pickle.dump(sum(map(len, answers + made)), outgoing)
        pickle.dump((answers, list(map(pickle.PickleBuffer, made))), outgoing, protocol=5)
        outgoing.flush()
        del graphs, given, answers, made
