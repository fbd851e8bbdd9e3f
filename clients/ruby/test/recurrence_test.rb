# frozen_string_literal: true

require "fugit"
require_relative "support/agent"
require_relative "../lib/fairlead/active_job/recurrence"

# The schedules of recurring.yml. Solid Queue reads them with Fugit, so that is the oracle.
class RecurrenceTest < Minitest::Test
  Phrase = Fairlead::ActiveJob::Phrase
  Recurrence = Fairlead::ActiveJob::Recurrence
  PHRASES = [
    "every second", "every 10 seconds", "every minute", "every 5 minutes", "every hour", "every 2 hours", "every hour at minute 12",
    "every day", "every 1 day", "every 2 days", "every week", "every month", "every 3 months", "every year", "every day at 9am",
    "at 5am every day", "every day at 12:30 pm", "every day at noon", "every day at midnight", "every Monday", "every day at 23:59",
    "every mon and thu at 17:30", "every weekday at 5pm", "every day at 9am and 5pm", "every week on monday at 9am",
    "every month on the 1st at 9am", "every month on day 2 at 10:00", "every monday to friday at 8", "every sunday at 3am"
  ].freeze

  def test_common_phrases_need_no_fugit_and_mean_the_same
    PHRASES.each { |text| assert_equal Fugit.parse(text).to_cron_s, Fugit::Cron.parse(Phrase.cron(text).to_s)&.to_cron_s, text }
    assert_equal "0 0 * * *", Phrase.cron("every day at 12am")
  end

  def test_phrases_that_would_change_their_meaning_are_not_guessed
    ["every 90 minutes", "every 0 hours", "every 2 weeks", "every day at 25:00", "every day at 13pm", "every day at 9:15 and 17:30", "daily"]
      .each { |text| assert_nil Phrase.cron(text), text }
  end

  def test_zones_and_seconds
    assert_equal({ cron: "0 9 * * *", timezone: "America/New_York" }, Recurrence.times("every day at 9am in America/New_York"))
    assert_equal({ cron: "0 9 * * 1-5", timezone: "Europe/Berlin" }, Recurrence.times("0 9 * * mon-fri Europe/Berlin"))
    assert_equal({ cron: "5 * * * *", timezone: "UTC" }, Recurrence.times("0 5 * * * * UTC"))
    assert_equal({ every: 10 }, Recurrence.times("every 10 seconds"))
    assert_equal "*/15 * * * *", Recurrence.times("every 15m")[:cron] # only Fugit knows this one
  end

  # The agent refuses most of these as they are written, or reads them differently from Fugit 1.13.
  REWRITTEN = {
    "every 24 hours" => "0 0 * * *", "every 60 minutes" => "0 * * * *", "every 60 seconds" => "* * * * *", "every 12 months" => "0 0 1 1 *",
    "5 2-23/24 * * *" => "5 2 * * *", "/20 22-2 * * *" => "*/20 0-2,22,23 * * *", "0 21-3/2 * nov-feb *" => "0 1,3,21,23 * 1,2,11,12 *",
    "0 24 * * 7" => "0 0 * * 0", "0 20-24 * * fri-mon" => "0 0,20-23 * * 0,1,5,6", "@noon" => "0 12 * * *", "0 9 * * 1/2" => "0 9 * * 1",
    "0 0 1-31 * mon" => "0 0 * * 1", "0 0 */10 * mon" => "0 0 1,11,21,31 * 1", "0 0 1 * 0-6" => "0 0 * * *", "0 0 31 1,2 mon" => "0 0 31 1 1",
    "0 0 last * *" => "0 0 L * *", "0 0 1,-3--2 * *" => "0 0 1,L-2,L-1 * *", "0 0 29-L * *" => "0 0 29-31 * *",
    "0 9 * * MON#1,fri#-1" => "0 9 * * 1#1,5#L", "0 9 ? * *" => "0 9 * * *", "0 9 * * 7-7" => "0 9 * * 0"
  }.freeze

  def test_expressions_are_rewritten_with_the_values_that_fugit_gives_them
    assert_equal(REWRITTEN, REWRITTEN.to_h { |text, _| [text, Recurrence.times(text)[:cron]] })
  end

  def test_the_agent_takes_them_and_ticks_at_the_same_times
    agent = Agent.new(default: { limits: { max_schedules_per_key: 1 } })
    REWRITTEN.each do |text, cron|
      before = Time.now
      found = agent.client.schedule("default", "task", cron:, timezone: "Asia/Tokyo").next_at
      fugit = Fugit::Cron.parse("#{cron.gsub(/L-(\d+)/) { -Regexp.last_match(1).to_i - 1 }} Asia/Tokyo")

      assert fugit.match?(found), "#{text} ticks at #{found}"
      assert_operator found, :<=, fugit.next_time(Time.now).to_t, text
      assert_operator found, :>, before - 1, text
    end
  ensure
    agent&.kill
  end

  def test_zones_of_one_word_and_offsets
    zones = ["0 9 * * * Japan", "every day at 9am CET", "0 9 * * * +09:00", "@daily -0500"].map { |text| Recurrence.times(text)[:timezone] }

    assert_equal %w[Japan CET Etc/GMT-9 Etc/GMT+5], zones
  end

  def test_what_only_fugit_can_keep_is_refused_with_its_cause
    {
      "0 9 * * mon%2" => "mon%2", "0 9 1-7 * mon&" => "mon&", "0 9 * * fri#-2" => "fri#-2", "~ 9 * * *" => "~", "*/0 * * * *" => "step of 0",
      "0 25 * * *" => "between 0 and 23", "0 0 30 2 *" => "months do not have", "0 9 * * * +05:30" => "Asia/Kolkata", "@reboot" => "not a cron",
      "0 9 * * * Europe/Berln" => "not a time zone", "0 0 15W * *" => "15w"
    }.each { |text, cause| assert_includes assert_raises(ArgumentError, text) { Recurrence.times(text) }.message.split("used:").last, cause }
  end

  def test_what_the_agent_cannot_keep_is_refused
    ["now and then", "every 7 seconds", "30 * * * * *", "*/5 * 9 * * *", "2030-01-01 12:00", "every day at 9:15 and 17:30", ""].each do |text|
      assert_raises(ArgumentError, text) { Recurrence.times(text) }
    end
  end
end
