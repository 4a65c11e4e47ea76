"""Reads pairs of a pickle and MessagePack from a file, and fails unless both have the very same value."""

import pickle
import sys

import msgpack

with open(sys.argv[1], "rb") as file:
    pairs = msgpack.unpackb(file.read())
for number, (pickled, packed) in enumerate(pairs):
    # Unlike ==, this tells 1 from 1.0 and True, sees the order of names, and finds NaN equal to itself.
    assert repr(pickle.loads(pickled)) == repr(msgpack.unpackb(packed)), f"value {number} differs"
print(len(pairs))
