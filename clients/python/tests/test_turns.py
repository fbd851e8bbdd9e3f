"""The turns of waits, with the time given by the test."""

import unittest

from fairlead_client.turns import HEAD_START, Call, Turns


def delays(count, *, branched):
    """Return how long each of several waits is held, if one thread makes them one after another."""
    turns, now, held = Turns(), 0.0, []
    calls = [Call("signal", str(number)) for number in range(count)]
    for index, call in enumerate(calls):
        turns.expect(call, index)
    for call in calls:
        began = now
        turns.enter(call, 17, now)
        turns.hold(call, now)
        while wait := turns.take(call, now, branched=branched, limit=10):
            now += wait + 1e-9
        held.append(now - began)
    return held


def stored(name, second, value=None, **more):
    return {"name": name, "at": f"2030-01-01T00:00:{second:02}Z", "value": value, **more}


def first_wait(turns, name, *, timer=False, branched=False):
    """Return how long a call in one thread is held at first."""
    turns.enter(call := Call("step", name), 17, 0, timer=timer)
    if timer:
        turns.hold(call, 0)
    wait = turns.take(call, 0, branched=branched, limit=10) if timer else turns.take_step(call, 0, 0, branched=branched, limit=10)
    turns.leave(call)
    return wait


class Replay(unittest.TestCase):
    def test_nothing_waits_without_a_race(self):
        turns = Turns()
        turns.learn([
            stored("dropped", 0), stored("began", 1, "2030-01-01T00:00:01Z"), stored("nap", 2, "2030-01-01T00:00:10Z"),
            stored("later", 11, True, signal=True), stored("a", 12), stored("b", 13),
        ])  # fmt: skip
        self.assertEqual([first_wait(turns, name, timer=name == "nap") for name in ("began", "nap", "b", "a")], [0] * 4)

    def test_parallel_steps_do_not_wait_for_each_other(self):
        turns = Turns()
        turns.learn([stored("nap", 0, "2030-01-01T00:00:01Z"), stored("a", 2), stored("b", 3)])
        self.assertEqual([first_wait(turns, "nap", timer=True), *(first_wait(turns, name, branched=True) for name in "ba")], [0] * 3)

    def test_the_loser_waits_for_a_winner_that_has_not_begun(self):
        for second, loser in (5, "deadline"), (15, "pay"):
            turns = Turns()
            turns.learn([stored("deadline", 0, "2030-01-01T00:00:10Z"), stored("pay", second)])
            self.assertGreater(first_wait(turns, loser, timer=loser == "deadline", branched=True), 0)


class OneThread(unittest.TestCase):
    def test_a_pool_may_run_the_loser_in_the_winners_thread(self):
        self.assertAlmostEqual(delays(2, branched=True)[1], HEAD_START)

    def test_many_waits_in_such_a_thread_cost_little(self):
        self.assertLess(sum(delays(1000, branched=True)), 10 * HEAD_START)

    def test_the_handlers_own_waits_are_not_held(self):
        self.assertEqual(delays(3, branched=False), [0, 0, 0])
