# frozen_string_literal: true

require_relative "solid_queue_files"

module Fairlead
  module ActiveJob
    # Finds what Solid Queue's queue.yml asks of workers, and fairlead-jobs does not do. The settings for polling and for dispatchers need no
    # warning, because Fairlead delivers a job as soon as it is due.
    class SolidQueueWorkers
      DEFAULT_THREADS = 3

      # The arguments say whether the command line has chosen a capsule, the queues, and the concurrency.
      def initialize(capsule:, queues:, concurrency:)
        @capsule = capsule
        @queues = queues
        @concurrency = concurrency
        @path = SolidQueueFiles.path("SOLID_QUEUE_CONFIG")
      end

      def warnings
        settings = SolidQueueFiles.read(@path)
        workers = settings[:workers] || []
        lists = workers.map { |worker| Array(worker[:queues]).map { |name| name.to_s.strip } }.reject { |list| list.empty? || list.include?("*") }
        [*order(lists), selection(lists), size(workers), dynamic_tasks(settings)].compact.map { |text| "#{@path} #{text}" }
      rescue StandardError, ScriptError => e
        ["cannot read #{@path}, so its settings are not checked: #{e.message}"]
      end

      private

      def order(lists)
        return if @capsule

        lists.select { |list| list.size > 1 }.uniq.map do |list|
          "serves queues in the order #{list.join(", ")}, but fairlead-jobs serves its queues in turns. To keep the order, list them in a " \
            "capsule in the agent's configuration, and pass --capsule"
        end
      end

      def selection(lists)
        return if @capsule || @queues || lists.empty?

        "gives workers their own queues (#{lists.map { |list| list.join(", ") }.join("; ")}), but fairlead-jobs serves all the app's queues. " \
          "To keep them apart, start one worker for each list, with --queue"
      end

      def size(workers)
        sizes = workers.map { |worker| Integer(worker.fetch(:threads, DEFAULT_THREADS)) * Integer(worker.fetch(:processes, 1)) }
        return if @concurrency || sizes.all?(DEFAULT_THREADS)

        "runs #{sizes.sum} jobs at once, but fairlead-jobs ignores threads and processes. Pass --concurrency, and start one worker for each process"
      end

      def dynamic_tasks(settings)
        "sets dynamic_tasks_enabled, but Fairlead does not run the tasks in Solid Queue's database. Use Fairlead.schedule" \
          if settings.dig(:scheduler, :dynamic_tasks_enabled)
      end
    end
  end
end
