"""The Python versions of the functions in functions.ts. Workers import them, which is fastest in Dask."""

import itertools
import time


def generate(seed, count):
    numbers = []
    for _ in range(count):
        seed = seed * 16807 % 2147483647
        numbers.append(seed)
    return numbers


def nothing(_):
    return None


def tenfold(x):
    return 10 * x


def increment(x):
    return x + 1


def add(x, y):
    return x + y


def make_bytes(count):
    return bytes(count)


def sleep(ms, i):
    time.sleep(ms / 1000)
    return i


def busy(ms, i):
    end = time.perf_counter() + ms / 1000
    while time.perf_counter() < end:
        pass
    return i


def people(partition, count):
    return [(x % 1000, x % 97) for x in generate(partition + 1, count)]


def adults(people):
    return [person for person in people if person[1] > 30]


def older_pairs(left, right):
    ages = [age for _, age in right]
    return sum(one > other for _, one in left for other in ages)


def readings(hour, count):
    return generate(hour + 1, count)


def sum_by_sensor(readings):
    sums = {}
    for reading in readings:
        sensor = sums.setdefault(reading % 7, [0, 0])
        sensor[0] += reading % 1000
        sensor[1] += 1
    return sums


def add_sums(left, right):
    sums = dict(left)
    for sensor, (total, count) in right.items():
        one = sums.get(sensor, (0, 0))
        sums[sensor] = (one[0] + total, one[1] + count)
    return sums


def means(sums):
    return [1000 * total // count for _, (total, count) in sorted(sums.items())]


def numbers(partition, count):
    return generate(partition + 1, count)


def part(numbers, i, parts):
    return [x for x in numbers if x % parts == i]


def join(parts):
    check = 0
    for i, x in enumerate(sorted(itertools.chain.from_iterable(parts))):
        check = (check + x * (i % 10)) % 1000003
    return check


def texts(partition, count):
    words = [f"w{x % 5000}" for x in generate(partition + 1, 100 * count)]
    return [" ".join(words[i : i + 100]) for i in range(0, len(words), 100)]


def count_words(texts):
    counts = {}
    for text in texts:
        for word in text.split(" "):
            counts[word] = counts.get(word, 0) + 1
    return counts


def add_counts(left, right):
    counts = dict(left)
    for word, count in right.items():
        counts[word] = counts.get(word, 0) + count
    return counts


def rate(texts, counts):
    return sum(counts[word] for text in texts for word in text.split(" "))


FUNCTIONS = {
    "nothing": nothing,
    "tenfold": tenfold,
    "increment": increment,
    "add": add,
    "sum": sum,
    "bytes": make_bytes,
    "sleep": sleep,
    "busy": busy,
    "people": people,
    "adults": adults,
    "olderPairs": older_pairs,
    "readings": readings,
    "sumBySensor": sum_by_sensor,
    "addSums": add_sums,
    "means": means,
    "numbers": numbers,
    "part": part,
    "join": join,
    "texts": texts,
    "countWords": count_words,
    "addCounts": add_counts,
    "rate": rate,
}
