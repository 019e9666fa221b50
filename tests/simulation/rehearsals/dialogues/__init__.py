"""The dialogues (stage.py) in the text files of this folder."""

import re
from pathlib import Path

from simulation.stage import Stage


def dialogues_in(name: str) -> list[list[str]]:
    """The title and the steps of each."""
    text = re.sub(r"(?m)^#.*\n", "", Path(__file__).with_name(f"{name}.txt").read_text())
    return [each.split("\n", 1) for each in re.split(r"(?m)^== ", text)[1:]]


async def play_dialogues(spare, name: str, share: float) -> None:
    dialogues = dialogues_in(name)
    for title, steps in spare.chance.sample(dialogues, round(share * len(dialogues))):
        async with Stage(spare.site, title) as stage:
            await stage.play(steps)
