/**
 * Python code that writes a large pickle as its differences from an earlier one.
 *
 * `shared_parts_source.ts` finds only whole functions and arguments. But a model can be anywhere in a task:
 * behind a bound method, in a closure, in a dict. The worker joins the same bytes again, so this changes
 * nothing about the objects.
 *
 * @module
 */

/**
 * Defines `SimilarPickles`. Its `shorten` takes a pickle and its out-of-band buffers. It returns an object
 * whose pickle is read as the same value, or None.
 */
export const SIMILAR_PICKLES = `
import collections
import itertools
import pickle as plain_pickle

# Pickles are compared in blocks. Even of equal objects, one block in each frame of 64 KiB can differ.
BLOCK = 512
# Comparisons for one pickle. Each can take as long as to write it.
SCANS = 3
JOIN = """lambda base, pieces, buffers: __import__("pickle").loads(
    b"".join([memoryview(base)[one] if type(one) is slice else one for one in pieces]), buffers=buffers)"""

class Call:
    def __init__(self, function, *args):
        self.reduced = function, args

    def __call__(self):  # only what can be called is pickled as the function of a call
        raise NotImplementedError

    def __reduce__(self):
        return self.reduced

def shifts_to(base, pickled):
    """By how many bytes the common part of two pickles may have moved, if they have one in the middle."""
    middle, slack = len(pickled) // 2, abs(len(pickled) - len(base))
    if slack > len(base) // 4:
        return ()
    probe = pickled[middle : middle + BLOCK]
    found = base.find(probe, max(middle - slack - BLOCK, 0), middle + slack + 2 * BLOCK)
    # Bytes that repeat can fit at a wrong place.
    shifts = () if found < 0 else dict.fromkeys((found - middle, 0, len(base) - len(pickled)))
    return (shift for shift in shifts if fits_roughly(pickled, base, shift))

def fits_roughly(pickled, base, shift):
    samples = range(len(pickled) // 32, len(pickled), len(pickled) // 16)
    return sum(base.startswith(pickled[at : at + 64], at + shift) for at in samples) >= 11

def pieces_at(pickled, base, shift):
    """A pickle as slices of another and bytes of its own. None unless three quarters are the same."""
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
        # Searched one by one; more would take too long.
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
`;
