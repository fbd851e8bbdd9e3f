# frozen_string_literal: true

require_relative "support/agent"

# Fairlead.outbox_row. The tests in client/outbox/dbtest compare its rows and its refusals with a real agent.
class RowsTest < Minitest::Test
  def test_ruby_values_become_text
    row = Fairlead.outbox_row(:mail, { b: 1, a: 2 }, key: 42, ttl: 60, at: Time.at(0))
    options = JSON.parse(row[:options])

    assert_equal({ queue: "mail", tenant: "42", payload: "null" }, row.except(:options))
    assert_equal '{"b":1,"a":2}', options.delete("data_base64").unpack1("m0")
    assert_equal({ "content_type" => "application/json", "ttl" => "60.000000s", "at" => "1970-01-01T00:00:00.000000Z", "dedup" => "window" }, options)
  end

  def test_what_the_relay_could_not_take_is_refused
    ["2020-01-01T00:00:00", "2020-02-30T00:00:00Z", "2020-13-01T00:00:00Z"].each do |at|
      assert_match "use a Time", assert_raises(Fairlead::Error) { Fairlead.outbox_row("mail", at:) }.message
    end
    assert_equal "payload_too_large", assert_raises(Fairlead::Error) { Fairlead.outbox_row("mail", "x" * ((64 << 20) + 1)) }.code
    assert_match "not UTF-8", assert_raises(ArgumentError) { Fairlead.outbox_row("mail", key: "\xff") }.message
  end
end
