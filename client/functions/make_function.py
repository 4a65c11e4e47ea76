"""Runs the source of client.python(), and returns the function that its last statement defines or names.

Each thread runs a source once, because it may be slow or load a model, and caches the 32 most recently used
functions. Threads share nothing, so the source may also open a connection.

The code below is part of the function's hash, so changing it changes the keys of pure tasks.
"""

def make(source):
    import threading
    kept = vars(threading.current_thread()).setdefault("_dask_sources", {})
    kept[source] = kept.pop(source) if source in kept else define(source)
    if len(kept) > 32:
        del kept[next(iter(kept))]
    return kept[source]

def define(source):
    import ast
    tree = ast.parse(source, "<task>")
    names = {"__name__": "__task__"}
    last = tree.body[-1] if tree.body else None
    if isinstance(last, ast.Expr):
        tree.body.pop()
    exec(compile(tree, "<task>", "exec"), names)
    if isinstance(last, ast.Expr):
        return eval(compile(ast.Expression(last.value), "<task>", "eval"), names)
    if not hasattr(last, "name"):
        raise TypeError("This source ends without a function: let its last statement make or name one")
    return names[last.name]
