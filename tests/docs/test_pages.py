"""Every code block of the documentation is run, or parsed if it is not a program.

Each page is one session (see session.py).  The tests fail when a page and the program no longer agree.
"""

import configparser

import pytest
import yaml

from docs.blocks import PAGES, Block, blocks_of
from docs.preparations import INSTALLING, NOT_RUN
from docs.session import Session
from miniredis.config.config import Config
from miniredis.config.reader import read_lines

LANGUAGES = {"python", "console", "redis-conf", "ini", "yaml", "text"}

BLOCKS = [block for page in PAGES for block in blocks_of(page)]


def key(block: Block) -> tuple[str, str]:
    return block.page, block.first_line


def to_run(page: str) -> list[Block]:
    return [block for block in BLOCKS if block.page == page and key(block) not in {*NOT_RUN, *INSTALLING}]


SESSIONS = [page.name for page in PAGES if any(block.language in ("python", "console") for block in to_run(page.name))]


def in_language(*languages: str) -> list[Block]:
    return [block for block in BLOCKS if block.language in languages]


def test_every_block_names_its_language() -> None:
    assert [f"{block}: {block.language or 'none'}" for block in BLOCKS if block.language not in LANGUAGES] == []


def test_every_excluded_block_exists() -> None:
    assert {*NOT_RUN, *INSTALLING} - {key(block) for block in BLOCKS} == set()


def test_text_blocks_contain_no_code() -> None:
    code = ("$ ", "import ", "from ", "def ", "127.0.0.1:6379>")
    assert [str(block) for block in in_language("text") if block.first_line.startswith(code)] == []


@pytest.mark.external
@pytest.mark.timeout(300)
@pytest.mark.parametrize("page", SESSIONS)
def test_the_programs_of_a_page_give_the_shown_output(page: str, session: Session) -> None:
    session.run_page(page, to_run(page))


@pytest.mark.parametrize("block", in_language("python"), ids=str)
def test_python_blocks_compile(block: Block) -> None:
    import ast

    compile(block.text, str(block), "exec", ast.PyCF_ALLOW_TOP_LEVEL_AWAIT)


@pytest.mark.parametrize("block", in_language("redis-conf"), ids=str)
def test_configuration_blocks_are_valid(block: Block) -> None:
    config = Config(sentinel="sentinel monitor" in block.text)
    config.load(read_lines(block.text.encode(), str(block)))


@pytest.mark.parametrize("block", in_language("ini", "yaml"), ids=str)
def test_yaml_and_ini_blocks_are_well_formed(block: Block) -> None:
    if block.language == "yaml":
        assert isinstance(yaml.safe_load(block.text), dict)
    else:
        parser = configparser.ConfigParser(strict=False, interpolation=None)
        parser.read_string(block.text)
        assert parser.sections()
