"""Encodes a large pickle as a delta against an earlier one.

task_pickler.py finds only whole functions and arguments. But a large object, such as a model, can be anywhere in
a task: behind a bound method, in a closure, in a dict. The worker reassembles the original bytes, so the objects
are not affected.

`SimilarPickles.shorten` takes a pickle and its out-of-band buffers. It returns an object that unpickles to the
same value, or None.
"""

import collections
import itertools
import pickle as plain_pickle

# Bytes per compared block. Even for equal objects, one block in each 64 KiB frame can differ.
BLOCK = 512
# Maximum number of comparisons per pickle. Each can take as long as pickling.
SCANS = 3
JOIN = """lambda base, pieces, buffers: __import__("pickle").loads(
    b"".join([memoryview(base)[one] if type(one) is slice else one for one in pieces]), buffers=buffers)"""


class Call:
    def __init__(self, function, *args):
        self.reduced = function, args

    def __call__(self):  # pickle requires the function of a reduction to be callable
        raise NotImplementedError

    def __reduce__(self):
        return self.reduced


def shifts_to(base, pickled):
    """Returns candidate offsets in bytes between two pickles, if the middle of pickled also occurs in base."""
    middle, slack = len(pickled) // 2, abs(len(pickled) - len(base))
    if slack > len(base) // 4:
        return ()
    probe = pickled[middle : middle + BLOCK]
    found = base.find(probe, max(middle - slack - BLOCK, 0), middle + slack + 2 * BLOCK)
    # Repetitive bytes can match at a wrong offset.
    shifts = () if found < 0 else dict.fromkeys((found - middle, 0, len(base) - len(pickled)))
    return (shift for shift in shifts if fits_roughly(pickled, base, shift))


def fits_roughly(pickled, base, shift):
    samples = range(len(pickled) // 32, len(pickled), len(pickled) // 16)
    return sum(base.startswith(pickled[at : at + 64], at + shift) for at in samples) >= 11


def pieces_at(pickled, base, shift):
    """Returns pickled as slices of base and literal bytes, or None if less than three quarters match."""
    pieces, begin, allowed = [], 0, len(pickled) // 4
    for at in range(0, len(pickled), BLOCK):
        block = pickled[at : at + BLOCK]
        if at + shift < 0 or not base.startswith(block, at + shift):
            allowed -= len(block)
            if allowed < 0:
                return None
            pieces += [slice(begin + shift, at + shift), block] if begin < at else [block]
            begin = at + len(block)
    return [*pieces, slice(begin + shift, len(pickled) + shift)]


class SimilarPickles:
    def __init__(self):
        # The latest base pickles. They are searched linearly, so more would take too long.
        self.latest = collections.deque(maxlen=16)
        # All bases, by the block in the middle. That finds older ones if the common part has not moved.
        self.by_middle = {}

    def shorten(self, pickled, buffers):
        if len(pickled) < 32 * BLOCK:
            return None
        middle = pickled[len(pickled) // 2 : len(pickled) // 2 + BLOCK]
        known = self.by_middle.get(middle)
        bases = self.latest if known is None else [known, *(one for one in self.latest if one is not known)]
        candidates = ((base, shift) for base in bases for shift in shifts_to(base, pickled))
        for base, shift in itertools.islice(candidates, SCANS):
            pieces = pieces_at(pickled, base, shift)
            if pieces is not None:
                self.by_middle[middle] = base
                return Call(Call(eval, JOIN, {}), plain_pickle.PickleBuffer(base), pieces, buffers)
        self.latest.appendleft(pickled)
        self.by_middle[middle] = pickled
