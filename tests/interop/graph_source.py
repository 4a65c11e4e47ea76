"""Checks of the code with which Python workers make graphs for this scheduler. Its source is the first argument."""

import pickle
import random
import sys
import threading
import unittest

import dask
import dask.array as da
from dask._task_spec import DataNode, Task, TaskRef
from dask.base import collections_to_expr
from dask.highlevelgraph import MaterializedLayer
from distributed.protocol import dask_deserialize, dask_serialize

keys_shown, dask_cull = [], MaterializedLayer.cull


def counting_cull(layer, keys, *args):
    keys_shown.append(len(keys))
    return dask_cull(layer, keys, *args)


MaterializedLayer.cull = counting_cull
source = {"__name__": "dask_graphs"}
exec(sys.argv.pop(1), source)
NUMBERS = list(range(30))


def calls(function, *args):
    return [Task(f"task-{i}", function, i, *args) for i in NUMBERS]


def sent(tasks, pickler=None):
    """Returns the tasks as workers get them."""
    pickler = pickler or source["TaskPickler"]()
    rows = list(map(pickler.dumps, tasks))
    return [pickle.loads(row, buffers=[bytearray(pickler.buffers[i]) for i in used or ()]) for row, used in rows]


def results(tasks, pickler=None):
    return [task() for task in sent(tasks, pickler)]


class Counted:
    """Is read as 0."""

    times = 0

    def __reduce__(self):
        self.times += 1
        return int, ()


class Buffered:
    """Is read as bytes. Each pickle of it has a new buffer."""

    def __init__(self, data):
        self.data = data

    def __reduce__(self):
        return bytes, (pickle.PickleBuffer(bytearray(self.data)),)


class Heads(unittest.TestCase):
    def test_a_function_is_pickled_for_few_of_its_tasks(self):
        shapes = {
            "called": lambda function, i: Task("a", function, i),
            "argument": lambda function, i: Task("a", max, Task(None, map, function, [i])),
            "data": lambda function, i: Task("a", max, Task(None, map, DataNode(None, function), [i])),
            "fused": lambda function, i: Task.fuse(Task("b", function, i), Task("a", abs, TaskRef("b")), key="a"),
        }
        for name, shape in shapes.items():
            with self.subTest(name):
                zero = Counted()
                function = lambda i: i + zero
                self.assertEqual(results([shape(function, i) for i in NUMBERS]), NUMBERS)
                self.assertLess(zero.times, 10)

    def test_a_function_and_its_arguments_keep_their_common_objects(self):
        rows = [[] for _ in NUMBERS]
        position = lambda row: list(map(id, rows)).index(id(row))
        self.assertEqual(results([Task("a", position, row) for row in rows]), NUMBERS)

    def test_a_cycle_that_can_only_be_read_from_an_argument_arrives(self):
        class Node:
            def __hash__(self):
                return self.number

            __call__ = __hash__

        node = Node()
        node.number = 7
        node.table = {node: 1}
        self.assertEqual(results(calls(lambda i, table, own: i * table[own], node.table, node)), NUMBERS)

    def test_a_class_of_the_program_keeps_its_attributes(self):
        class Options:
            DEFAULT = object()

        default, pickler = Options.DEFAULT, source["TaskPickler"]()
        for task in calls(lambda _: Options):
            pickler.dumps(task)
        self.assertIs(Options.DEFAULT, default)

    def test_functions_keep_their_common_globals(self):
        def call(i, others):
            global latest
            latest = i
            return others[0]()

        self.assertEqual(results(calls(call, [lambda: latest])), NUMBERS)

    def test_buffers_of_function_and_arguments_keep_their_order(self):
        first = Buffered(b"a")
        self.assertEqual(set(results(calls(lambda _, second: first + second, Buffered(b"b")))), {b"ab"})

    def test_an_argument_of_the_program_brings_its_code(self):
        *_, last = sent([*calls(str), Task("a", str, [calls])])
        self.assertIsNot(last.args[0][0], calls)

    def test_an_argument_that_only_dask_can_pickle_arrives(self):
        lock = threading.Lock()
        dask_serialize.register(type(lock))(lambda _: (1, 2))
        dask_deserialize.register(type(lock))(max)
        self.assertEqual(results([*calls(str), Task("a", str, lock)])[-1], "2")

    def test_more_functions_than_heads_are_not_confused(self):
        numbers = range(source["HEADS_MAX"] + 10)
        functions = [(lambda i=i: i) for i in numbers]
        found = results([Task("a", function) for function in functions for _ in range(5)])
        self.assertEqual(found, [i for i in numbers for _ in range(5)])


class LargeParts(unittest.TestCase):
    data = random.Random(1).randbytes(100_000)

    def test_equal_buffers_are_there_once_and_nearly_equal_ones_twice(self):
        alike = self.data[:1] + bytes([self.data[1] ^ 1]) + self.data[2:]
        values, pickler = [self.data, self.data, alike], source["TaskPickler"]()
        self.assertEqual(results([Task("a", bytes, Buffered(one)) for one in values], pickler), values)
        self.assertEqual(len(pickler.buffers), 2)

    def test_similar_pickles_share_their_bytes(self):
        values, pickler = [bytes(i) + self.data for i in NUMBERS], source["TaskPickler"]()
        self.assertEqual(results([Task("a", bytes, one) for one in values], pickler), values)
        self.assertEqual(len(pickler.buffers), 1)

    def test_similar_pickles_are_found_among_many_that_take_turns(self):
        models = [random.Random(i).randbytes(20_000) for i in range(40)]
        values, pickler = [bytes([i]) + model for i in range(3) for model in models], source["TaskPickler"]()
        rows = [pickler.dumps(Task("a", bytes, one))[0] for one in values]
        self.assertLess(sum(len(row) > 10_000 for row in rows), 50)
        self.assertEqual(results([Task("a", bytes, one) for one in values]), values)


class Culling(unittest.TestCase):
    def check(self, *collections):
        """Layers look through few keys, and the tasks are those that Dask makes."""
        pickled = pickle.dumps(collections_to_expr(collections).optimize())
        graph = dict.fromkeys(("order", "annotations", "metadata"))
        graph.update(header={"serializer": "pickle", "writeable": ()}, frames=[pickled])
        keys_shown.clear()
        rows = source["rows_of"](graph, source["LargeBytes"](()))["rows"]
        self.assertLess(sum(keys_shown), 10 * len(rows))
        self.assertEqual({key for key, *_ in rows}, set(pickle.loads(pickled).__dask_graph__()))

    def test_calls_of_delayed(self):
        self.check(*(dask.delayed(abs)(dask.delayed(abs)(i)) for i in NUMBERS))

    def test_a_layer_that_makes_more_keys_than_it_lists(self):
        self.check(da.linalg.qr(da.random.random((5, 6), chunks=(2, 6)))[0])

    def test_a_part_of_many_arrays(self):
        arrays = [da.from_delayed(dask.delayed(range)(4), (4,), int).rechunk(2) + 1 for _ in range(100)]
        self.check(da.stack(arrays)[::2, :2])


class Rows(unittest.TestCase):
    def test_data_producers_are_marked(self):
        loaded = da.from_array([1, 2], chunks=1)
        pickled = pickle.dumps(collections_to_expr([loaded.sum()], optimize_graph=False).optimize())
        graph = dict.fromkeys(("order", "annotations", "metadata"))
        graph.update(header={"serializer": "pickle", "writeable": ()}, frames=[pickled])
        rows = source["rows_of"](graph, source["LargeBytes"](()))["rows"]
        self.assertEqual({key for key, *_, mark in rows if mark is True}, set(loaded.__dask_keys__()))


unittest.main()
