/**
 * Python's reader of plain data that goes by columns (`columns_format.ts`). It returns what `msgpack` would
 * for the same value. A worker sends it with a large table, as a conversion would stop its event loop.
 *
 * @module
 */

import { BLOCK_ITEMS, ItemKind } from "./columns_format.ts";

/** Defines `read_columns(body)`. */
export const READ_COLUMNS = `
def read_columns(body):
    from array import array
    from itertools import chain, islice, repeat
    from math import copysign
    import io, msgpack
    take = msgpack.Unpacker(io.BytesIO(body), max_buffer_size=len(body)).unpack
    constants = {${ItemKind.Null}: None, ${ItemKind.False}: False, ${ItemKind.True}: True}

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
        if kind == ${ItemKind.Number}:
            return take()
        if kind == ${ItemKind.Text}:
            codes, distinct = take(), texts(take())
            return distinct if codes is None else [distinct[code] for code in codes]
        if kind == ${ItemKind.NumberList}:
            return [take() for _ in range(count)]
        if kind == ${ItemKind.List}:
            lengths = take()
            blocks = (column(min(left, ${BLOCK_ITEMS})) for left in range(sum(lengths), 0, -${BLOCK_ITEMS}))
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
`;
