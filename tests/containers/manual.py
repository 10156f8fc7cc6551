"""Reads commands from the manual, so that the tests run what a reader would type."""

from pathlib import Path

from machine import check

ROOT = Path(__file__).resolve().parents[2]


def block(text, page="containers.md"):
    """Returns the first shell block of a page that contains `text`."""
    blocks = (ROOT / "docs" / page).read_text().replace("\\\n", "").split("```")[1::2]
    found = [block.removeprefix("sh\n") for block in blocks if block.startswith("sh\n") and text in block]
    check(found, f"docs/{page} has no command with `{text}`")
    return found[0]


def line(text, page="containers.md"):
    """Returns the first command of a page that contains `text`, without its comment."""
    return next(line for line in block(text, page).splitlines() if text in line).split(" #")[0].strip()
