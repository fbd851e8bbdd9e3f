# frozen_string_literal: true

require_relative "job"
require_relative "running_delivery"

module Fairlead
  # The agent's answer to an event. +seq+ is its number in the event stream; its jobs have other numbers.
  Emitted = Struct.new(:seq, :duplicate, keyword_init: true)

  Event = Struct.new(:topic, :data, :options, keyword_init: true)

  # An event, as event_fair_share gets it and as a FakeAgent records it. +data+ and +options+ are what the app has passed to emit.
  class Event
    def self.topic_of(topic)
      Draft.text("topic", topic).tap { |text| raise ArgumentError, "an event needs a topic, such as orders.created" if text.empty? }
    end

    # Returns the options with the key and the weight that event_fair_share names, or else those of the running Active Job.
    # A key that the caller has given stays.
    def options_with_tenant
      return options if options.key?(:key)
      return options unless Fairlead.configuration.event_fair_share || defined?(Fairlead::ActiveJob::Execution)

      require_relative "active_job/tenant"
      ActiveJob::Tenant.of_event(self).to_h.slice(:key, :weight).compact.merge(options)
    end
  end

  # The call of a Client for events.
  module Emitting
    # Stores an event, and returns Emitted once JetStream has it. Every queue that subscribes to the topic gets it as a job whose kind is
    # the topic.
    #
    # The options are key, id, weight, cost, lock, lock_limit, content_type and headers. An id makes another event of the same tenant and
    # topic a duplicate for two minutes.
    def emit(topic, data = "", **options)
      draft = Draft.new(data, **options)
      answer = RunningDelivery.post(pool, "/v1/events/#{Address.escape(Event.topic_of(topic))}", draft.data, draft.request_headers)
      Emitted.new(**Job.known(Emitted, answer.json))
    end
  end
end
