"""The workload of every system, as in measure.mjs: single tasks one after the other, then many at once."""

import itertools
import json
import time

SINGLE = 500
MANY = 10_000
ROUNDS = 3


def measure(one, many, singles=SINGLE):
    counter = itertools.count()
    single = []
    for x in itertools.islice(counter, singles):
        start = time.perf_counter()
        y = one(x)
        single.append(time.perf_counter() - start)
        assert y == x + 1
    rates = []
    for _ in range(ROUNDS):
        xs = list(itertools.islice(counter, MANY))
        start = time.perf_counter()
        ys = many(xs)
        rates.append(MANY / (time.perf_counter() - start))
        assert ys == [x + 1 for x in xs]
    print(json.dumps({"single": single, "many": rates}))
