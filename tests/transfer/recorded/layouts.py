"""Generated CSV files with awkward titles, comments and remarks, and the line that `import` takes for their header.

As a program it prints layouts.txt; see test_recorded.py.
"""

import io
import textwrap
from random import Random

from miniredis.transfer.csv_rows import CsvRows
from miniredis.transfer.report import Notes, TransferError
from miniredis.transfer.tables import Table
from miniredis.transfer.text_file import TextFile

COUNT = 8000
RIGHT, TOO_HIGH, TOO_LOW, STOPPED = ".^v!"
COLUMNS = {
    "name": "Ann|Bob|Cy|Di",
    "town": "Oslo|Rome|Bern",
    "drink": "tea|milk|",
    "n": "1|25|300",
    "Year": "2020|2021|2022",
    "date": "2024-01-02|2024-02-03",
    "2020": "5|6|7",
    "price": "2.5|1999|N/A",
    "order": "#1001|#1002|A3",
    "size": "38|40|XL",
    "kind": "text|video",
    "id": "1|2|3|4",
}
#: The lines above the header, each with `|` after it.
PREAMBLES = [
    *("", "", "", "Title|", "Title||", "Title|Sub||", "Report,May|", "Date:,2024-01-02|", ",Sales,,Costs|"),
    *("Account,4711|Owner,Ann||", "Owner,Ann|Place,Oslo|", "Owner,Ann|Place,Oslo||"),
    *("# by Ann, Bob|", "# note|", "#note|", "#a,b|#c,d|", "# source,UN|", "#Version: 1|#Date: 2024|"),
]


def layout(seed: int) -> tuple[str, int]:
    """A file and the line of its header.  Only `Random.random` gives the same numbers in every Python."""
    random = Random(seed).random

    def pick(*choices):
        return choices[int(random() * len(choices))]

    names = sorted(COLUMNS, key=lambda _: random())[: pick(1, 2, 3, 4, 5)]
    data = [[pick(*COLUMNS[name].split("|")) for name in names] for _ in range(pick(1, 3, 4, 8, 25))]
    names[0] = pick("", "", "", "#", "# ") + names[0]
    if random() < 0.4:
        gap, share = [""] * pick(0, 1, 2), pick(0.2, 0.7)
        names += [*gap, ""]
        data = [[*row, *gap, pick("moved", "moved", "5") if random() < share else ""] for row in data]
    above = [line.split(",") for line in pick(*PREAMBLES).split("|")[:-1]]
    if random() < 0.5:
        above = [row + [""] * (len(names) - len(row)) for row in above]
    return "".join(",".join(row) + "\n" for row in [*above, names, *data]), len(above) + 1


def verdict_of(seed: int) -> tuple[str, str]:
    """How the header was found, and what the user was told."""
    (text, line), told = layout(seed), []
    try:
        rows = CsvRows(TextFile(io.BytesIO(text.encode()), None), None, None, 0, False)
        found = Table(rows.batches, Notes(told.append))._header_line
    except TransferError as problem:
        return STOPPED, str(problem)
    return RIGHT if found == line else TOO_HIGH if found < line else TOO_LOW, "\n".join(told)


if __name__ == "__main__":
    print(textwrap.fill("".join(verdict_of(seed)[0] for seed in range(COUNT)), 100))
