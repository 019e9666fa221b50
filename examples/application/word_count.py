"""Four processes count words in one database: `python word_count.py FILE...`.  The counts stay for the next run."""

import sys
from multiprocessing import Pool
from pathlib import Path

import miniredis


def count(name: str) -> None:
    with miniredis.open("data/words") as db:
        pipeline = db.client().pipeline()
        for word in Path(name).read_text().lower().split():
            pipeline.zincrby("words", 1, word)
        pipeline.execute()


if __name__ == "__main__":
    with miniredis.open("data/words") as db, Pool(4) as pool:
        pool.map(count, sys.argv[1:])
        for word, times in db.client(decode_responses=True).zrevrange("words", 0, 2, withscores=True):
            print(word, int(times))
