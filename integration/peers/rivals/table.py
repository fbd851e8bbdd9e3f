"""Formats the results as one Markdown table."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from .figures import Figures, pick_median

FAILED = "TRIAL FAILED"


class Row(NamedTuple):
    """A workload under one limit."""

    title: str
    legend: str  #: What the figures in the row's cells mean.
    limit: int  #: The most jobs that one tenant may run, or 0 for no limit.


#: The rounds of each system in a row. A round is None if its trial failed.
Cells = Mapping[str, Sequence["Figures | None"]]


def format_cell(rounds: Sequence[Figures | None]) -> str:
    """Return the figures of the middle round. One failed round spoils the cell, because the others would be a biased sample."""
    measured = [figures for figures in rounds if figures is not None]
    return str(pick_median(measured)) if len(measured) == len(rounds) else FAILED


def format_table(systems: Sequence[str], results: Mapping[Row, Cells]) -> str:
    """Return a column for each system. Only the first row of a workload has its title and legend."""
    lines = [["workload", "figures", "limit", *systems], ["---"] * 3 + ["---:"] * len(systems)]
    previous = None
    for row, cells in results.items():
        heading = ["", ""] if row.title == previous else [row.title, row.legend]
        lines.append([*heading, str(row.limit or "none"), *(format_cell(cells[system]) for system in systems)])
        previous = row.title
    return "\n".join("|" + "".join(f" {cell} |" if cell else " |" for cell in line) for line in lines)
