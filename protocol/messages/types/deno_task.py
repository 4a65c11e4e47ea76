"""Finds JavaScript tasks in Dask graphs, and converts them for Deno workers (see opaque_deno_task.ts).

`deno_task` describes a task that calls `eval` with the source of a JavaScript function. It returns the source,
the other arguments with None in place of the results of other tasks, and the paths of those results.

`keeping_deno_tasks` wraps Dask's `_materialize_graph`. Dask's collections drop annotations, and fuse tasks with
their neighbours. So a graph with JavaScript tasks is only culled, and these tasks get their annotations back.
Other graphs are unchanged.
"""

def deno_task(task):
    import msgpack
    from dask._task_spec import Alias, DataNode, Dict, GraphNode, List, TaskRef, Tuple
    if task.func is not eval or task.kwargs or not task.args or not isinstance(task.args[0], str):
        raise TypeError('With the annotation runtime="deno", call client.submit(eval, "(x) => x + 1", x)')
    references = []
    needs_pickle = False
    def without_results(value, path):
        nonlocal needs_pickle
        if isinstance(value, (Alias, TaskRef)):
            if any(isinstance(step, str) and step.startswith(chr(1)) for step in path):
                raise TypeError("JavaScript can't have a result under a name that begins with U+0001")
            references.append((value.target if isinstance(value, Alias) else value.key, *path))
            return None
        if isinstance(value, DataNode):
            value = value.value
        if isinstance(value, Dict):
            value = dict(zip(value.args[::2], value.args[1::2]))
        elif isinstance(value, (List, Tuple)):
            value = value.args
        if isinstance(value, dict):
            # A dict with non-string keys becomes a Map, where a path step is the entry's index.
            steps = value if all(isinstance(name, str) for name in value) else range(len(value))
            # The MessagePack decoder starts a Map as an object, which moves integer-like keys to the front.
            if steps is not value and any(isinstance(name, str) and name.isdigit() for name in value):
                needs_pickle = True
            entries = zip(steps, value.items())
            return {name: without_results(item, (*path, step)) for step, (name, item) in entries}
        if isinstance(value, (list, tuple)):
            return [without_results(item, (*path, index)) for index, item in enumerate(value)]
        if isinstance(value, GraphNode):
            raise TypeError("JavaScript can have the results of other tasks in lists and dicts, not in other objects")
        if getattr(value, "shape", None) != ():
            return value
        # For numpy's times and masked values, item() returns numbers that mean something else.
        is_time = getattr(getattr(value, "dtype", None), "kind", None) in ("m", "M")
        return value if is_time or getattr(value, "mask", False) else value.item()
    args = [without_results(value, (index,)) for index, value in enumerate(task.args[1:])]
    try:
        packed = None if needs_pickle else msgpack.dumps(args)
    except (TypeError, OverflowError, UnicodeError):  # arrays, sets and dates are pickled in results, too
        packed = None
    if packed is None:
        from distributed.protocol import serialize
        header, frames = serialize(args, serializers=("pickle",))
        packed = [header, [bytes(frame) for frame in frames]]
    return {"source": task.args[0], "arguments": packed, "references": references}


def keeping_deno_tasks(materialize):
    from dask._expr import HLGExpr
    from dask.core import flatten
    from dask.delayed import Delayed
    from dask.highlevelgraph import HighLevelGraph

    def layers_of(node):
        for operand in node.operands:
            graph = operand.dask if isinstance(operand, Delayed) else operand
            if isinstance(graph, HighLevelGraph):
                yield from graph.layers.values()

    def cull(graph, keys):
        return graph.cull(set(flatten(keys)))

    def own_materialize(expr, **options):
        nodes = list(expr.walk())
        found = {
            key: layer.annotations
            for node in nodes
            for layer in layers_of(node) if (layer.annotations or {}).get("runtime") == "deno"
            for key, task in layer.items() if getattr(task, "func", None) is eval
        }
        for node in nodes:
            if found and isinstance(node, HLGExpr):
                node.operands[node._parameters.index("low_level_optimizer")] = cull
        made = materialize(expr=expr, **options)
        tasks, *_, by_type = made
        for key, annotations in found.items():
            if getattr(tasks.get(key), "func", None) is eval:
                for name, value in annotations.items():
                    by_type[name][key] = value(key) if callable(value) else value
        return made

    return own_materialize
