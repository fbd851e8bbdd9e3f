# frozen_string_literal: true

require_relative "event"
require_relative "job"
require_relative "plans"
require_relative "pool"
require_relative "running_delivery"
require_relative "schedule"
require_relative "signalling"
require_relative "waiting"

module Fairlead
  # Publishes and finds jobs at one agent. It is safe in threads, in fibers and after a fork. Calls raise Error.
  class Client
    include Emitting
    include Plans
    include Scheduling
    include Signalling

    LINES_PER_REQUEST = 1000

    def initialize(socket: nil)
      @socket = socket && Address.path(socket)
    end

    # Stores a job, and returns Published once JetStream has it. A hash or an array is sent as JSON. Draft::OPTIONS lists the options.
    def publish(queue, data = "", **options)
      draft = Draft.new(data, **options)
      answer = RunningDelivery.post(pool, "#{Address.queue(queue)}/messages", draft.data, draft.request_headers)
      Published.new(**Job.known(Published, answer.json))
    end

    # Stores jobs, each a hash with :data and any options of #publish, and returns a BatchResult for each, in order.
    # A refused job fails alone: check each +error+. An exception means that nothing was stored.
    def publish_batch(queue, messages)
      drafts = Draft.batch(messages)
      drafts.each_slice(LINES_PER_REQUEST).with_object([]) do |part, results|
        sent = results.size + part.size
        publish_part(queue, part) { |result| results << result }
      rescue Error => e
        raise if results.empty? && e.code != "outcome_unknown"

        unsent = Error.new("not_sent", "an earlier part of the batch failed: #{e.message}")
        return results + (results.size...drafts.size).map { |index| BatchResult.new(error: index < sent ? e : unsent) }
      end
    end

    # Returns the Job with this seq, or the newest of the tenant with this id. An id alone means the job without a key.
    # The key ANY_TENANT searches all tenants.
    # With +payload+, a job that is unfinished or dead also has its data.
    def job(queue, seq = nil, id: nil, key: nil, payload: false)
      query = Job.lookup_reference(seq, id, key).merge(payload: payload || nil)
      Job.explaining(query) { Job.from(only(pool.call("GET", jobs_path(queue, query)).json, query)) }
    end

    # Returns an enumerator of a queue's jobs, which fetches pages as needed. A nil key means the jobs without a key.
    def jobs(queue, state: nil, key: ANY_TENANT, id: nil, kind: nil, payload: false)
      filter = Job.filter(state:, id:, kind:).merge(Job.tenant_filter(key), payload: payload || nil)
      Enumerator.new do |found|
        page = {}
        until page.key?("jobs") && page["next"].to_s.empty?
          page = pool.call("GET", jobs_path(queue, filter.merge(after: page["next"]))).json
          page.fetch("jobs").each { |answer| found << Job.from(answer) }
        end
      end
    end

    # Returns the Job once it has ended, or as it is after the timeout. A restart of the agent does not end the wait.
    def wait(queue, seq = nil, id: nil, key: nil, timeout: nil)
      Waiting.new(Job.lookup_reference(seq, id, key), timeout, pool.outage).result do |query|
        Job.explaining(query) { Job.from(pool.waits.ask(queue.to_s, query) { only(pool.long_call("GET", jobs_path(queue, query)).json, query) }) }
      end
    end

    # Cancels one job, and returns whether there was one to cancel. The queue needs app_cancel. An id alone means the job without a key.
    def cancel(queue, seq = nil, id: nil, key: nil)
      counts = pool.call("POST", "#{Address.queue(queue)}/jobs/cancel", JSON.generate(Job.reference(seq, id, key))).json
      (counts["waiting"] + counts["running"]).positive?
    end

    # Removes the waiting jobs of all tenants, and returns how many there were. The queue needs app_cancel.
    def purge(queue)
      pool.call("POST", "#{Address.queue(queue)}/jobs/purge").json["removed"]
    end

    # Returns the number of priority levels of a queue, or nil if the agent does not list it.
    def levels(queue)
      pool.call("GET", "/v1/queues").json["queues"].find { |one| one["name"] == queue.to_s }&.fetch("priority_levels")
    end

    # Returns the names of the agent's queues.
    def queue_names
      pool.call("GET", "/v1/queues").json["queues"].map { |one| one["name"] }
    end

    # Whether the agent has the setting +outbox+, which makes it relay that table's rows.
    def relays? = pool.call("GET", "/v1/status").json.key?("outbox")

    # Raises Error unless the agent takes jobs for this queue. Unlike a read, an empty batch makes a dev agent create the queue.
    def check(queue)
      pool.call("POST", "#{Address.queue(queue)}/batch")
      nil
    end

    # Returns the names of a capsule's queues, or raises Error if the agent lacks the capsule. Unlike a pull, it takes no job.
    def check_capsule(name)
      return name.delete_prefix("queues:").split(",").map(&:strip).each { |queue| check(queue) } if name.start_with?("queues:")

      capsules = pool.call("GET", "/v1/status").json["capsules"].to_h { |one| [one["name"], one["queues"].map { |queue| queue["name"] }] }
      capsules.fetch(name) do
        cure = "use one of #{capsules.keys.grep_v(/\Aqueues:/).join(", ")}, or add it to the capsules in the agent's configuration"
        raise Error.new("unknown_capsule", "the agent has no capsule #{name.inspect}: #{cure}", status: 404)
      end
    end

    private

    def pool
      Pool.for(Address.configured(@socket || Fairlead.configuration.socket))
    end

    def put_signal(queue, name, json, to)
      answer = pool.call("POST", "#{Address.queue(queue)}/signals/#{Address.escape(name)}?#{Address.query(to)}", json)
      Signalled.new(**Job.known(Signalled, answer.json))
    end

    def publish_part(queue, drafts)
      missing = drafts.size
      RunningDelivery.post(pool, "#{Address.queue(queue)}/batch", drafts.map(&:batch_line).join) do |line|
        missing -= 1
        yield BatchResult.new(**Job.known(BatchResult, line), error: line["error"] && Error.from(line["error"]))
      end
      raise Error.new("outcome_unknown", "the agent's answer ended early") if missing.positive?
    end

    def jobs_path(queue, query)
      "#{Address.queue(queue)}/jobs#{"/#{query[:seq]}" if query[:seq]}?#{Address.query(query.except(:seq))}"
    end

    def only(answer, query)
      return answer if query[:seq]

      hint = answer.fetch("note", "check the id and the key")
      answer["jobs"].first || raise(Error.new("unknown_job", "no job has the id #{query[:id].inspect}: #{hint}", status: 404))
    end
  end
end
