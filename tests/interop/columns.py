"""Reads pairs of a pickle and MessagePack from a file, and fails unless both have the very same value."""

import gc
import io
import pickle
import sys

import msgpack

with open(sys.argv[1], "rb") as file:
    pairs = msgpack.unpackb(file.read())
gc.disable()
for number, (pickled, packed) in enumerate(pairs):
    # Unlike ==, this tells 1 from 1.0 and True, sees the order of names, and finds NaN equal to itself.
    assert repr(pickle.loads(pickled)) == repr(msgpack.unpackb(packed)), f"value {number} differs"
assert not any(isinstance(one, io.BytesIO) for one in gc.get_objects()), "a body waits for the collector"
print(len(pairs))
