# frozen_string_literal: true

require "minitest/autorun"
require_relative "../lib/fairlead/testing"

# Locks, as the fake agent records them. The conformance tests use a real agent.
class LocksTest < Minitest::Test
  NAME = "doc 17/ü%41"

  def test_a_lock_reaches_handlers_and_lists
    Fairlead::Testing.fake do |agent|
      [{ lock: nil }, { lock: 17 }, { lock: NAME, lock_limit: 2 }].each { |options| Fairlead.publish("q", **options) }
      Fairlead.publish_batch("q", [{ lock: NAME, lock_limit: 3 }])
      agent.work(Fairlead::Worker.new("q") { nil })

      [Fairlead.jobs("q"), agent.settled.map(&:message)].each do |found|
        assert_equal([[nil, nil], ["17", 1], [NAME, 2], [NAME, 3]], found.map { |one| [one.lock, one.lock_limit] })
      end
    end
  end

  def test_the_name_is_percent_encoded_in_a_header_but_not_in_a_batch
    draft = Fairlead::Draft.new("", lock: NAME)

    assert_equal "doc%2017%2F%C3%BC%2541", draft.request_headers["Fairlead-Lock"]
    assert_equal NAME, JSON.parse(draft.batch_line)["lock"]
  end

  def test_bad_locks_are_refused
    Fairlead::Testing.fake do
      [{ lock: "é" * 129 }, { lock_limit: 1 }, *[0, 1.5, 1_000_001].map { |lock_limit| { lock: "a", lock_limit: } }].each do |options|
        assert_includes assert_raises(Fairlead::Error) { Fairlead.publish("q", **options) }.message, "lock"
        assert_includes assert_raises(Fairlead::Error) { Fairlead.schedule("q", "tick", every: 1, **options) }.message, "lock"
        assert_includes Fairlead.publish_batch("q", [options]).first.error.message, "lock"
      end
      assert_raises(ArgumentError) { Fairlead.publish("q", lock: ["doc", 17]) }
    end
  end
end
