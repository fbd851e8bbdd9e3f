# frozen_string_literal: true

require_relative "job"

module Fairlead
  Schedule = Struct.new(
    :queue, :name, :key, :from, :cron, :timezone, :every, :kind, :dedup, :next_at, :last_at, :last_error, :options, :data, keyword_init: true
  )

  # A schedule, and how far it has come. What does not apply is nil. +options+ are the headers of its publish, by their names in lower case.
  class Schedule
    TIMES = %i[cron timezone every].freeze

    # Builds a schedule from the agent's JSON.
    def self.read(answer)
      new(**Job.known(self, answer.reject { |name, value| value.nil? || (name == "last_error" && value.empty?) }))
    end

    # Returns the times among the options as text.
    def self.times(options)
      options.slice(*TIMES).compact.to_h { |name, value| [name, write(name, value)] }
    end

    def self.write(name, value)
      return Duration.spell(Duration.seconds(name, value)) if name == :every && !value.is_a?(String)

      value = value.tzinfo if value.respond_to?(:tzinfo)
      Draft.text(name, value.respond_to?(:identifier) ? value.identifier : value).split.join(" ")
    end
    private_class_method :write

    def self.name_of(name)
      Draft.text("name", name).tap { |text| raise ArgumentError, "a schedule needs a name" if text.empty? }
    end
  end

  # The calls of a Client about schedules. The queue needs limits.max_schedules_per_key.
  module Scheduling
    # Creates or replaces the schedule with this name of the tenant +key+, and returns it as a Schedule.
    #
    # Give either +cron+, with an optional +timezone+, or +every+. The other options are those of Client#publish, except id, delay, at and
    # replace. With <tt>dedup: :unfinished</tt>, a tick is skipped while the previous job has not ended. Calling it again with the same
    # times moves no tick, so every process may do it at its start.
    def schedule(queue, name, data = "", **options)
      draft = Draft.new(data, **options.except(*Schedule::TIMES))
      times = Schedule.times(options).transform_keys { |option| "Fairlead-#{option.capitalize}" }
      Schedule.read(pool.call("PUT", schedule_path(queue, name), draft.data, draft.request_headers.merge(times)).json)
    end

    # Deletes a tenant's schedule, and returns whether there was one. The jobs that it has published stay.
    def unschedule(queue, name, key: nil)
      pool.call("DELETE", "#{schedule_path(queue, name)}?#{Address.query(Job.filter(key:))}")
      true
    rescue Error => e
      e.code == "unknown_schedule" ? false : raise
    end

    # Returns an enumerator of the schedules of a queue or of one tenant, including those of the agent's configuration.
    # A nil key means the schedules without a key.
    def schedules(queue, key: ANY_TENANT)
      filter = Job.tenant_filter(key).merge(max: 1000)
      Enumerator.new do |found|
        page = {}
        until page.key?("schedules") && page["next"].to_s.empty?
          page = pool.call("GET", "#{Address.queue(queue)}/schedules?#{Address.query(filter.merge(after: page["next"]))}").json
          page.fetch("schedules").each { |answer| found << Schedule.read(answer) }
        end
      end
    end

    private

    def schedule_path(queue, name)
      "#{Address.queue(queue)}/schedules/#{Address.escape(Schedule.name_of(name))}"
    end
  end
end
