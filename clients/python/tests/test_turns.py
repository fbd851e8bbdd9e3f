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


class OneThread(unittest.TestCase):
    def test_a_pool_may_run_the_loser_in_the_winners_thread(self):
        self.assertAlmostEqual(delays(2, branched=True)[1], HEAD_START)

    def test_many_waits_in_such_a_thread_cost_little(self):
        self.assertLess(sum(delays(1000, branched=True)), 10 * HEAD_START)

    def test_the_handlers_own_waits_are_not_held(self):
        self.assertEqual(delays(3, branched=False), [0, 0, 0])
