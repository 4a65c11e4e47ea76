"""Python's decoder for plain data in the columnar format (columns_format.ts).

It returns what msgpack would for the same value. A worker sends this code along with a large table, because
converting the table would block its event loop.

Do not change anything below this docstring, not even a comment: TypeScript peers of all releases recognize such
a pickle by comparing this source (packed_data.ts). The numbers are those of ItemKind (0 Null, 2 False, 3 True,
4 Number, 5 Text, 7 NumberList, 8 List) and BLOCK_ITEMS (4096).
"""

def read_columns(body):
    from array import array
    from itertools import chain, islice, repeat
    from math import copysign
    import io, msgpack
    take = msgpack.Unpacker(io.BytesIO(body), max_buffer_size=len(body)).unpack
    constants = {0: None, 2: False, 3: True}

    def column(count):
        first = take()
        if isinstance(first, list):
            return first
        if isinstance(first, int):
            numbers = array({1: "B", 4: "i", 8: "d"}[first], take()).tolist()
            has_whole = first == 8 and any(map(float.is_integer, numbers))
            return [whole(x) if x.is_integer() else x for x in numbers] if has_whole else numbers
        parts = {kind: iter(part(kind, first.count(kind))) for kind in sorted(set(first))}
        return list(parts[first[0]]) if len(parts) == 1 else [next(parts[kind]) for kind in first]

    def whole(x):
        return x if abs(x) >= 2 ** 53 or (x == 0 and copysign(1, x) < 0) else int(x)

    def part(kind, count):
        if kind in constants:
            return repeat(constants[kind], count)
        if kind == 4:
            return take()
        if kind == 5:
            codes, distinct = take(), texts(take())
            return distinct if codes is None else [distinct[code] for code in codes]
        if kind == 7:
            return [take() for _ in range(count)]
        if kind == 8:
            lengths = take()
            blocks = (column(min(left, 4096)) for left in range(sum(lengths), 0, -4096))
            elements = chain.from_iterable(blocks)
            return [list(islice(elements, length)) for length in lengths]
        names = take()
        rows = zip(*[column(count) for _ in names]) if names else repeat((), count)
        return map(dict, map(zip, repeat(names), rows))

    def texts(lengths):
        found, run, at, end = [], "", 0, 0
        for length in lengths:
            if at == end and length > 0:
                run, at = take(), 0
                end = len(run) if run.isascii() else len(units := run.encode("utf-16-le")) // 2
            if end == len(run):
                found.append(run[at:at + length])
            else:
                found.append(units[2 * at:2 * (at + length)].decode("utf-16-le", "surrogatepass"))
            at += length
        return found

    try:
        take()
        return column(1)[0]
    finally:
        take = None  # the functions above are a cycle, which would keep the body
