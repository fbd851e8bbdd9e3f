# frozen_string_literal: true

require "optparse"
require_relative "../engine/allowance"
require_relative "../errors"
require_relative "../version"
require_relative "database"
require_relative "foreign_settings"
require_relative "inventory"
require_relative "recurring"
require_relative "sidekiq_schedules"
require_relative "sidekiq_workers"
require_relative "solid_queue_settings"
require_relative "solid_queue_workers"
require_relative "systemd"

module Fairlead
  module ActiveJob
    # The program fairlead-jobs. It loads the app before the rest of the gem, whose Railtie needs Rails to be there.
    class Command
      # The exit codes of the agent's commands.
      FAILURE = 1
      USAGE = 2
      UNAVAILABLE = 69
      CONFIGURATION = 78

      MAX_PREFETCH = Engine::Allowance::MAX_PREFETCH
      RAILS_APP = "config/environment.rb"
      DEFAULT_QUEUES = { "default" => ["Active Job"] }.freeze # for an app without job classes

      def initialize
        @files = []
        @queues = []
        @options = { concurrency: Integer(ENV.fetch("RAILS_MAX_THREADS", ""), exception: false) || 5 }
        @check_only = false
        @skip_recurring = nil
        @concurrency_given = false
        @waiting = false
      end

      # Returns the exit code.
      def run(arguments)
        parse(arguments)
        load_app
        served = @options[:capsule] ? {} : queues
        load_for_checks
        check_foreign_settings(served.keys)
        check_outbox
        @waiting = !@check_only # a signal may end the wait for the agent, and that is no failure
        probe = AgentProbe.new(wait: @waiting)
        serve(with_recurring(without_unneeded(served, probe), probe))
        0
      rescue SignalException
        @waiting ? 0 : raise
      rescue OptionParser::ParseError => e
        complain("#{e.message}\nSee fairlead-jobs --help.", USAGE)
      rescue Error => e
        complain(e.message, exit_code(e))
      end

      private

      def parser
        OptionParser.new("Usage: fairlead-jobs [options]\n\nRuns Active Job's jobs until SIGTERM or Ctrl-C.\n\n") do |flags|
          flags.version = VERSION
          flags.on("-r", "--require FILE", "load this file or Rails folder (default: #{RAILS_APP})") { |file| @files << file }
          flags.on("-e", "--environment NAME", "the Rails environment (default: RAILS_ENV)") { |name| ENV["RAILS_ENV"] = name }
          flags.on("-q", "--queue NAMES", Array, "serve these queues in turns (default: those of the app's jobs)") { |names| @queues += names }
          flags.on("--capsule NAME", "serve this capsule (a list of queues in the agent's configuration)") { |name| @options[:capsule] = name }
          flags.on("-c", "--concurrency N", Integer, "jobs at once (default: RAILS_MAX_THREADS, or 5)") do |number|
            @options[:concurrency] = number
            @concurrency_given = true
          end
          prefetch_flag(flags)
          recurring_flags(flags)
          flags.on("--check", "only check the app's settings, and that the agent has the queues or the capsule") { @check_only = true }
        end
      end

      def prefetch_flag(flags)
        flags.on("--prefetch N", Integer, "further jobs to hold for each thread, during a backlog of short jobs (default: 0)") do |number|
          @options[:prefetch] = number
        end
      end

      # These have the names of Solid Queue's flags, and override its variables.
      def recurring_flags(flags)
        flags.on("--[no-]skip-recurring", "ignore the recurring tasks (default: SOLID_QUEUE_SKIP_RECURRING)") { |skip| @skip_recurring = skip }
        flags.on("--recurring-schedule-file FILE", "their file (default: SOLID_QUEUE_RECURRING_SCHEDULE, or config/recurring.yml)") do |file|
          ENV["SOLID_QUEUE_RECURRING_SCHEDULE"] = file
        end
      end

      def parse(arguments)
        rest = parser.parse(arguments)
        usage("unexpected argument #{rest.first}") unless rest.empty?
        usage("--concurrency must be 1 or more") unless @options[:concurrency].positive?
        usage("--prefetch must be from 0 to #{MAX_PREFETCH}") unless @options.fetch(:prefetch, 0).between?(0, MAX_PREFETCH)
        usage("--queue has an empty name") if @queues.include?(nil)
        usage("give --queue or --capsule, not both") if @options[:capsule] && !@queues.empty?
      end

      def usage(problem)
        error = OptionParser::ParseError.new
        error.reason = problem
        raise error
      end

      def load_app
        (@files.empty? ? ["."] : @files).each do |name|
          file = File.expand_path(File.directory?(name) ? File.join(name, RAILS_APP) : name)
          usage("there is no #{file}: run it in a Rails app, or name the file that loads your jobs with -r") unless loadable?(file)
          require file
        end
        require_relative "../active_job"
      end

      def loadable?(file)
        File.file?(file) || File.file?("#{file}.rb")
      end

      def eager_load
        Rails.application.eager_load! if defined?(Rails.application) && Rails.application
      end

      def check_foreign_settings(served)
        warnings = ForeignSettings.new(Inventory.on_fairlead).warnings
        if Inventory.app_on_fairlead?
          workers = SolidQueueWorkers.new(capsule: @options.key?(:capsule), queues: @queues.any?, concurrency: @concurrency_given)
          warnings += SolidQueueSettings.warnings + workers.warnings + sidekiq_warnings(served)
        end
        warnings.each { |text| Fairlead.logger.warn(text) }
      rescue StandardError, ScriptError => e # this reads the insides of other gems, which may change
        Fairlead.logger.warn("the settings of other backends are not checked: #{e.message}")
      end

      # Only --check asks the agent: the relay may run elsewhere, and a worker would then warn at every start.
      def check_outbox
        [*Outbox.warnings, *(Outbox.relay_warnings if @check_only)].each { |text| Fairlead.logger.warn(text) }
      end

      def sidekiq_warnings(served)
        capsule = @options.key?(:capsule)
        defaults = { served: (served unless capsule || @queues.any?), concurrency: (@options[:concurrency] unless @concurrency_given) }
        SidekiqWorkers.new(capsule:, **defaults).warnings | SidekiqSchedules.warnings # both can fail to read the same file
      end

      def skip_recurring?
        return @skip_recurring unless @skip_recurring.nil? && SolidQueueFiles.skip_recurring?

        Fairlead.logger.info("SOLID_QUEUE_SKIP_RECURRING is set, so this worker neither sets nor removes the schedules of recurring tasks")
        true
      end

      # The checks need every job class. A worker that was given its queues can still work if some file of the app does not load.
      def load_for_checks
        eager_load
      rescue StandardError, ScriptError, SystemExit => e
        Fairlead.logger.warn("the settings of some jobs are not checked, because the app does not load in full: #{e.message}")
      end

      # Returns who uses each of the queues to serve.
      def queues
        return @queues.to_h { |name| [name, ["--queue"]] } unless @queues.empty?

        eager_load
        Inventory.queues.presence || DEFAULT_QUEUES
      end

      # Solid Queue brings a job class for its scheduler's commands. An app that does not run that scheduler need not declare its queue.
      def without_unneeded(served, probe)
        needed = served.reject { |name, users| users == ["SolidQueue::RecurringJob"] && probe.unknown?(Routing.queue(name)) }
        needed.empty? && served.any? ? DEFAULT_QUEUES : needed
      end

      # A worker that chooses its queues by itself also serves those of the recurring tasks.
      def with_recurring(served, probe)
        return served if skip_recurring?

        @recurring = Recurring.new(probe)
        @recurring.check(served.keys)
        @queues.empty? && !@options[:capsule] ? @recurring.queues.merge(served) : served
      end

      def serve(queues)
        worker = ActiveJob.worker(queues.keys.sort, **@options)
        check(queues)
        found = @check_only && (@options[:capsule] ? check_capsule(@options[:capsule]) : "the queues #{queues.keys.sort.join(", ")}")
        @check_only ? @recurring&.preview : @recurring&.load
        @waiting = false
        return Fairlead.logger.info("the agent has #{found}") if @check_only

        check_database_pool
        Database.release_connections # those that the app took while it booted
        Signals.stopping([worker]) do # a supervisor may stop the worker as soon as it has read the next line
          Fairlead.logger.info("serving #{worker.capsule}, concurrency #{@options[:concurrency]}")
          Systemd.reporting(worker) { Fairlead.run(worker) }
        end
      end

      # Checks the queues to serve, and those that queue_names maps to. A worker that starts before its agent waits for it, and its first
      # pull checks the queues to serve.
      def check(queues)
        mapping = Fairlead.configuration.queue_names
        mapped = mapping.is_a?(Hash) ? mapping.transform_values { ["queue_names"] } : {}
        refusals = mapped.merge(queues).filter_map { |name, users| refusal(name, users) }
        raise Error.new("unknown_queue", refusals.map(&:detail).join("\n"), status: 404) unless refusals.empty?
      rescue Error => e
        raise if @check_only || (e.final? && e.code != "forbidden") # a worker may be allowed to pull, but not to publish
      end

      # Returns a description of the capsule, or raises Error if the agent lacks it.
      def check_capsule(name) = "the capsule #{name}, with the queues #{Fairlead.client.check_capsule(name).join(", ")}"

      def refusal(name, users)
        Fairlead.client.check(Routing.queue(name))
      rescue Error => e
        e.code == "unknown_queue" ? Routing.explain(e, "The queue #{name.inspect} comes from #{users.first(3).join(", ")}") : raise
      end

      def check_database_pool
        return unless defined?(::ActiveRecord::Base)

        size = ::ActiveRecord::Base.connection_pool.size
        return unless size && size < @options[:concurrency]

        Fairlead.logger.warn("#{@options[:concurrency]} jobs share #{size} database connections: raise the pool in config/database.yml")
      rescue ::ActiveRecord::ConnectionNotEstablished
        nil # the app has no database
      end

      def exit_code(error)
        return CONFIGURATION if error.final?

        %w[no_agent broker_unavailable].include?(error.code) ? UNAVAILABLE : FAILURE
      end

      def complain(text, code)
        $stderr.write("fairlead-jobs: #{text}\n")
        code
      end
    end
  end
end
