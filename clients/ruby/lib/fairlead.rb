# frozen_string_literal: true

require "forwardable"

require_relative "fairlead/client"
require_relative "fairlead/configuration"
require_relative "fairlead/row"
require_relative "fairlead/signals"
require_relative "fairlead/version"
require_relative "fairlead/worker"

# Publishes jobs to a Fairlead agent, and works on them.
#
#   Fairlead.publish("orders", { order: 17 }, key: "acme")
#   Fairlead.work("orders", concurrency: 10) { |message| ship(message.json) }
module Fairlead
  @configuration = Configuration.new
  @client = Client.new

  class << self
    extend Forwardable

    attr_reader :configuration

    # The Client behind Fairlead.publish and its neighbours. A test can put a Testing::FakeAgent here.
    attr_accessor :client

    def_delegators :client, :publish, :publish_batch, :job, :jobs, :wait, :signal, :cancel, :purge
    def_delegators :client, :schedule, :unschedule, :schedules, :set_plan

    # Client#emit. Without a key, the tenant is the one that event_fair_share names, or else that of the running Active Job.
    def emit(topic, data = "", **options)
      client.emit(topic, data, **Event.new(topic: Event.topic_of(topic), data:, options:).options_with_tenant)
    end

    # Returns the row that becomes the job which +publish+ would store for the same arguments. It does no I/O. The row is a hash of text for
    # the columns +queue+, +tenant+, +payload+ and +options+ of the table +outbox+. A job without an +id+ gets that of its row.
    #
    # It raises Error if no agent would accept the job. It cannot check what depends on the agent's configuration, such as the queue's
    # existence, its levels, its plans and its size limit.
    def outbox_row(queue, data = "", **options)
      Row.build(queue, Draft.new(data, **options))
    end

    def configure
      yield configuration
    end

    def logger
      configuration.logger
    end

    # The message whose handler this thread is running, or nil.
    def current_message
      Thread.current.thread_variable_get(Worker::CURRENT)
    end

    # Works on a capsule until SIGTERM or Ctrl-C. It takes the arguments of Worker.new.
    def work(...)
      run(Worker.new(...))
    end

    # Runs workers side by side until SIGTERM or Ctrl-C, or until one of them ends. They then finish their jobs.
    # A second Ctrl-C raises Interrupt at once.
    def run(*workers)
      Signals.stopping(workers) do
        errors = workers.map { |worker| run_in_thread(worker, workers) }.filter_map(&:value)
        raise errors.first unless errors.empty?
      end
    ensure
      workers.each(&:close)
    end

    private

    def run_in_thread(worker, all)
      Thread.new do
        worker.run
      rescue StandardError => e
        e
      ensure
        all.each(&:stop)
      end
    end
  end
end

require_relative "fairlead/railtie" if defined?(Rails::Railtie)
