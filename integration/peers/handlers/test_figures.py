import unittest

from .figures import Figures, Run, TrialError, check_once, format_row, idle_ms, start_rate, wait_ms

# One slot waits for 3 ms and the other for 1 ms, although the jobs end in another order than they began.
RUNS = [Run(0, 0, 15_000), Run(1, 1_000, 6_000), Run(2, 9_000, 30_000), Run(3, 16_000, 20_000)]


class FiguresTest(unittest.TestCase):
    def test_idle_time_and_rate(self):
        self.assertEqual(idle_ms([RUNS, []], 2), 2)
        self.assertIsNone(idle_ms([RUNS], 4))
        self.assertEqual(start_rate(RUNS), 187.5)

    def test_the_warm_up_is_not_timed(self):
        runs = [Run(0, -900_000, 0), *(Run(number, 1000 * number, 1000 * number + 400) for number in range(1, 10))]
        self.assertEqual(start_rate(runs), 1000)
        self.assertEqual(idle_ms([runs], 1), 0.6)
        self.assertEqual(wait_ms(runs, dict.fromkeys(range(10), 0)), 5)

    def test_each_job_must_run_once(self):
        check_once(RUNS, 4)
        for runs in RUNS[1:], [*RUNS, RUNS[0]], [*RUNS[1:], RUNS[1]]:
            with self.assertRaises(TrialError):
                check_once(runs, 4)

    def test_a_row_compares_the_first_system_with_the_others(self):
        ours, theirs = ([Figures(0.5, rate=rate, idle_ms=4) for rate in rates] for rates in ([2000, 3000, 1000], [1000, 1000, 2000]))
        self.assertEqual(
            format_row("row", {"Fairlead": ours, "baseline": theirs}).splitlines(),
            ["| `row` | Fairlead | 2,000 |  | 4.0 | 0.50 |  |", "| `row` | baseline | 1,000 |  | 4.0 | 0.50 | 2.00 (0.50–3.00) |"],
        )
        waits = format_row("row", {"Fairlead": [Figures(1, wait_ms=6)], "RabbitMQ": [Figures(1, wait_ms=3)]})
        self.assertEqual(waits.splitlines()[1], "| `row` | RabbitMQ |  | 3.0 |  | 1.00 | 2.00 (2.00–2.00) |")
