"""Writes the inputs of the feature benchmark: `data.py FOLDER ROWS`.

Trips are a CSV file, NDJSON and Parquet, riders and the two sides of a join are Parquet, and reviews are gzipped text. Keys and words
follow Zipf's law, and some texts need quotes.
"""

import gzip
import sys
from pathlib import Path

import numpy as np
import pandas as pd

WORDS = np.array([f"{stem}{i:x}" for i in range(10_000) for stem in ("wo", "größe", "término")])
REVIEW_FILES = 4
SIDE_FILE_ROWS = 35_000
TEXT_BYTES = 512


def write_sides(folder, rows, random):
    """Both sides have the same ids, in different orders, and texts that compress only to half."""
    for side, ids in (("left", np.arange(rows)), ("right", random.permutation(rows))):
        (folder / side).mkdir()
        for i, first in enumerate(range(0, rows, SIDE_FILE_ROWS)):
            own = ids[first : first + SIDE_FILE_ROWS]
            texts = [random.bytes(TEXT_BYTES // 2).hex() for _ in own]
            pd.DataFrame({"id": own, f"{side}_text": texts}).to_parquet(folder / f"{side}/{i}.parquet", index=False)


def main(folder, rows):
    random = np.random.default_rng(7)
    riders = max(rows // 4, 1)
    trips = pd.DataFrame({
        "trip": np.arange(rows),
        "rider": random.integers(0, riders, rows),
        "zone": np.char.add("zone ", (random.zipf(1.3, rows) % 260).astype(str)),
        "km": random.gamma(2, 3, rows).round(3),
        "cents": random.integers(250, 9000, rows),
        "card": random.choice(["visa", "amex", "cash"], rows),
        "note": random.choice(["none", "left a bag, called back", 'said "thanks"', "späte Ankunft"], rows),
    })  # fmt: skip
    for name in ("trips", "riders", "reviews"):
        (folder / name).mkdir(parents=True)
    trips.to_csv(folder / "trips.csv", index=False)
    trips.to_json(folder / "trips.ndjson", orient="records", lines=True, force_ascii=False)
    for i, first in enumerate(range(0, rows, 500_000)):
        trips[first : first + 500_000].to_parquet(folder / f"trips/{i}.parquet", index=False)
    people = pd.DataFrame({"rider": np.arange(riders), "age": random.integers(18, 80, riders)})
    people["email"] = "rider" + people.rider.astype(str) + "@example.com"
    people.to_parquet(folder / "riders/0.parquet", index=False)
    for i in range(REVIEW_FILES):
        lines = WORDS[random.zipf(1.2, (rows // REVIEW_FILES // 4, 12)) % len(WORDS)]
        text = "".join(" ".join(line) + "\n" for line in lines.tolist())
        (folder / f"reviews/{i}.txt.gz").write_bytes(gzip.compress(text.encode(), 4))
    write_sides(folder, rows * 14 // 100, random)


if __name__ == "__main__":
    main(Path(sys.argv[1]), int(sys.argv[2]))
    print("null")
