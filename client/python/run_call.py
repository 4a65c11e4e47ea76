"""Runs a task that a TypeScript client submitted to a Python worker.

`call` is a pickle of the function and its arguments, with the results of other tasks as persistent ids. An
exception carries its message in an attribute (TEXT_ATTRIBUTE of remote_error.ts), because only Python can run its
__str__. The code below is sent with every task, so keep it short.
"""

def run(call, results):
    import asyncio, contextlib, inspect, io, pickle
    class Reader(pickle.Unpickler):
        def persistent_load(self, index):
            return results[index]
    try:
        function, args = Reader(io.BytesIO(call)).load()
        value = function(*args)
        return asyncio.run(value) if inspect.iscoroutine(value) else value
    except Exception as error:
        with contextlib.suppress(Exception):
            vars(error)["_dask_text"] = str(error)
        raise
