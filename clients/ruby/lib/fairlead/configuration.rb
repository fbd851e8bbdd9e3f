# frozen_string_literal: true

require_relative "address"

module Fairlead
  # The settings of Fairlead.configure. Each writer refuses a bad value at once.
  class Configuration
    # The default logger. Ruby's own is a gem since Ruby 4.0, and this one has no dependencies.
    module StandardErrorLog
      def self.info(text) = write("INFO", text)
      def self.warn(text) = write("WARN", text)
      def self.error(text) = write("ERROR", text)

      def self.write(level, text)
        $stderr.write("fairlead: #{level} #{text}\n")
      rescue IOError, SystemCallError
        nil # a closed log must not keep a job from being settled
      end
    end

    attr_reader :socket, :logger, :fair_share, :event_fair_share, :plan, :priority, :queue_names, :mailer_kinds, :outbox, :outbox_schema

    def initialize
      @logger = StandardErrorLog
      @queue_names = {}
      @mailer_kinds = false
    end

    # The agent's address: unix:///path, or a path. It wins over FAIRLEAD_SOCKET.
    def socket=(address)
      @socket = address && Address.path(address)
    end

    def logger=(logger)
      usable = %i[info warn error].all? { |level| logger.respond_to?(level) }
      raise ArgumentError, "logger is #{logger.inspect}: use a Logger" unless usable

      @logger = logger
    end

    # Active Job: takes a job, and returns its tenant's key, a key and a weight, or nil.
    def fair_share=(callable)
      @fair_share = checked("fair_share", callable, "->(job) { job.arguments.first }")
    end

    # Takes the Event of a Fairlead.emit without a key, and returns what fair_share does.
    def event_fair_share=(callable)
      @event_fair_share = checked("event_fair_share", callable, "->(event) { event.data[:account_id] }")
    end

    # Active Job: takes a job, and returns the name of its tenant's plan, or nil. The job's queue must define that plan.
    def plan=(callable)
      @plan = checked("plan", callable, "->(job) { job.arguments.first.plan }")
    end

    # Active Job: takes a job's priority, and returns a level's number or name.
    def priority=(callable)
      @priority = checked("priority", callable, "->(priority) { priority / 10 }")
    end

    # Active Job: the agent's queue for each of the app's queue names, as a hash or a callable.
    def queue_names=(names)
      @queue_names = names.is_a?(Hash) ? names.transform_keys(&:to_s) : checked("queue_names", names, '{ "mailers" => "default" }') || {}
    end

    # Active Job: if true, the kind of a job that delivers mail is "Mailer#action" instead of the job's class.
    def mailer_kinds=(wanted)
      raise ArgumentError, "mailer_kinds is #{wanted.inspect}: use true or false" unless [true, false].include?(wanted)

      @mailer_kinds = wanted
    end

    # Active Job: a job that is enqueued inside a transaction of this database becomes a row of its table +outbox+. It takes true for the
    # primary database, or a class of Active Record or its name. It keeps only the name, because Rails may reload the class.
    def outbox=(database)
      @outbox = case database
                when nil, false then nil
                when true then "ActiveRecord::Base"
                when Class, /\A(::)?[A-Z]/ then database.to_s
                else raise ArgumentError, "outbox is #{database.inspect}: use true, or the name of a class such as \"ShopRecord\""
                end
    end

    # Active Job: the schema of the table +outbox+. With nil, it is "public".
    def outbox_schema=(name)
      raise ArgumentError, "outbox_schema is #{name.inspect}: use a schema's name" unless name.nil? || (name.is_a?(String) && !name.empty?)

      @outbox_schema = name
    end

    private

    def checked(name, callable, example)
      return callable if callable.nil? || callable.respond_to?(:call)

      raise ArgumentError, "#{name} is #{callable.inspect}: use something like #{example}"
    end
  end
end
