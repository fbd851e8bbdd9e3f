# frozen_string_literal: true

module Fairlead
  module Testing
    # The calls of a FakeAgent about schedules. It records them, with their data, and publishes nothing.
    module FakeSchedules
      MAX_PAYLOAD = 16 << 10 # bytes
      REFUSED = %i[id delay at replace].freeze

      def schedule(queue, name, data = "", **options)
        draft = Draft.new(data, **options.except(*Schedule::TIMES))
        times = Schedule.times(options)
        check_schedule(draft, times)
        FakeLocks.read(draft)
        headers = draft.request_headers.transform_keys(&:downcase).except("fairlead-key", "fairlead-dedup")
        members = { key: "", **draft.fields.slice(:key, :kind, :dedup), **times, options: headers, data: draft.data }
        stored = Schedule.new(queue: queue.to_s, name: Schedule.name_of(name), from: "api", **members)
        change { stored_schedules[[stored.queue, stored.key, stored.name]] = stored }
      end

      def unschedule(queue, name, key: nil)
        change { !stored_schedules.delete([queue.to_s, Draft.text("key", key || ""), Schedule.name_of(name)]).nil? }
      end

      def schedules(queue, key: ANY_TENANT)
        wanted = { queue: queue.to_s, **Job.tenant_filter(key) }
        change { stored_schedules.sort_by(&:first).map(&:last).select { |one| wanted <= one.to_h } }.each
      end

      private

      def stored_schedules = @stored_schedules ||= {}

      def check_schedule(draft, times)
        raise Error.new("bad_request", "give either cron or every", status: 400) if times.key?(:cron) == times.key?(:every)
        raise Error.new("bad_request", "a schedule cannot have #{REFUSED.join(", ")}", status: 400) if draft.fields.slice(*REFUSED).any?
        return if draft.data.bytesize <= MAX_PAYLOAD

        raise Error.new("payload_too_large", "the payload of a schedule is limited to #{MAX_PAYLOAD} bytes", status: 413)
      end
    end
  end
end
