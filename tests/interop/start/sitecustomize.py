"""Python runs this at its start. Tests start it hundreds of times, and most of those processes do little but import.

Imports make many objects and hardly any garbage. The collector would search them again and again, and once more at
the exit.
"""

import atexit
import gc

gc.set_threshold(100_000)
atexit.register(gc.freeze)
