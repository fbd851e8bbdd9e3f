"""Tests the arithmetic and the table, which need no server."""

import math
import unittest

from .figures import Duration, Job, Share, Waits, Window, mean_slots, measure_share, measure_waits, peak_slots
from .table import FAILED, Row, format_cell, format_table

WINDOW = Window(10, 20)


def ran(started, ended=math.inf):
    return Job("noisy", sent=0, started=started, ended=ended)


def waited(*waits):
    return [Job("quiet", sent=10, started=10 + wait) for wait in waits]


class FiguresTest(unittest.TestCase):
    def test_only_the_time_within_the_window_counts(self):
        for name, job, want in [
            ("inside", ran(12, 17), 0.5),
            ("before", ran(1, 9), 0),
            ("after", ran(21, 22), 0),
            ("across the beginning", ran(5, 12), 0.2),
            ("hanging", ran(5), 1),
            ("waiting", ran(math.inf), 0),
        ]:
            with self.subTest(name):
                self.assertEqual(mean_slots([job], WINDOW), want)

    def test_the_peak_counts_jobs_that_overlap(self):
        self.assertEqual(peak_slots([ran(1, 2), ran(2, 3), ran(math.inf)]), 1)
        self.assertEqual(peak_slots([ran(1), ran(2, 4), ran(3, 5), ran(6, 7)]), 3)

    def test_waits(self):
        for name, quiet, want in [
            ("all are prompt", waited(0.25, 0.5, 1), "100 %; 0.50 s; 1.0"),
            ("one of many is late", waited(*[0.5] * 999, 2), "99 %; 0.50 s; 1.0"),
            ("a job that never starts still counts", waited(0.5, 2, math.inf), "33 %; 2.00 s; 1.0"),
            ("the median is beyond what the trial watched", waited(6, 7, math.inf), "0 %; over 5 s; 1.0"),
            ("most never start", waited(0.5, math.inf, math.inf), "33 %; over 5 s; 1.0"),
            ("none starts", waited(math.inf, math.inf), "none starts; 1.0"),
        ]:
            with self.subTest(name):
                self.assertEqual(str(measure_waits(quiet, [ran(5)], WINDOW)), want)

    def test_a_share_is_of_time_and_not_of_jobs(self):
        self.assertEqual(measure_share([ran(10, 12), ran(12, 15)], [ran(5), ran(15)], WINDOW), Share(0.25, 2))


class TableTest(unittest.TestCase):
    def test_a_cell_shows_the_middle_round(self):
        self.assertEqual(format_cell([Duration(30), Duration(9), Duration(10)]), "10.0 s")

    def test_a_failed_round_leaves_no_figures(self):
        self.assertEqual(format_cell([Duration(9), None, Duration(10)]), FAILED)

    def test_each_figure_stands_under_its_system(self):
        results = {
            Row("uneven", "share", 0): {"B": [Share(0.1, 20)], "A": [Share(0.5, 18)]},
            Row("uneven", "share", 5): {"A": [Share(0.49, 9.8)], "B": [None]},
            Row("flood", "waits", 0): {"A": [Waits(1, 0.01, 0, 18)], "B": [Waits(0, math.inf, math.inf, 20)]},
        }
        want = [
            "| workload | figures | limit | A | B |",
            "| --- | --- | --- | ---: | ---: |",
            "| uneven | share | none | 50 %; 18.0 | 10 %; 20.0 |",
            "| | | 5 | 49 %; 9.8 | TRIAL FAILED |",
            "| flood | waits | none | 100 %; 0.01 s; 18.0 | none starts; 20.0 |",
        ]
        self.assertEqual(format_table(["A", "B"], results).splitlines(), want)
