# frozen_string_literal: true

require "time"
require_relative "duration"
require_relative "engine/pause"
require_relative "job"
require_relative "pool"
require_relative "waking"

module Fairlead
  # The agent's calls about the steps of one delivery. It is safe in threads and in fibers.
  class StepStore
    ASK_INTERVAL = 1.0 # the least seconds between two questions about giving way
    ASK_TIMEOUT = 2.0 # seconds after which no answer counts as no
    REVOCATIONS = %w[cancelled expired lease_lost].freeze

    # +path+ is the socket of the worker's agent, or nil to look for it.
    def initialize(path, delivery)
      @path = path
      @delivery = delivery
      @lock = Mutex.new
      @ask_at = 0.0
      @outcomes = {} # of the waits that were decided when the steps were read
    end

    def now = Time.now

    # Returns each stored Step and outcome, the oldest first, or raises Error. An answer that may be incomplete is never taken for the whole.
    def read(message)
      answer = call(message, "GET", "steps", "", { "Fairlead-Signals" => "true" })
      answer.body.each_line.map do |line|
        step = Answer.parse(line)
        name, value = step.fetch_values("name", "value")
        @outcomes[name] = value if step["signal"]
        Step.new(**Job.known(Step, step))
      end
    rescue JSON::ParserError, KeyError, NoMethodError, ArgumentError => e
      raise Error.new("bad_answer", "the agent's list of steps is not valid: #{e.message[0, 200]}")
    end

    # Stores a step's JSON unless the job has that step, and returns the stored value. Raises Error.
    def write(message, name, json, cost = nil)
      parse(call(message, "PUT", "steps/#{Address.escape(name)}#{"?cost=#{cost}" if cost}", json))
    end

    # Pays a new step's declared cost, and returns whether the budgets have allowed it. Raises Error.
    def charge(message, name, cost)
      parse(call(message, "POST", "steps/#{Address.escape(name)}/charge?cost=#{cost}"))["charged"]
    end

    # Returns the outcome of a wait for a signal, which is nil after its timeout, or else the Time at which to ask again. Raises Error.
    def wait(message, name, timeout)
      return @outcomes[name] if @outcomes.key?(name)

      answer = parse(call(message, "POST", "signals/#{Address.escape(name)}/wait?timeout=#{Duration.spell(timeout)}"))
      answer.fetch("value") { Waking.time(answer["until"]) unless answer["timed_out"] }
    end

    # Asks the leader whether the job should give up its slot, if it is time to ask. It raises nothing.
    def give_way?
      return false unless take_turn

      asking = Thread.new { ask }
      asking.join(ASK_TIMEOUT)&.value || false
    ensure
      asking&.kill
    end

    private

    def target(rest) = "/v1/messages/#{Address.escape(@delivery["token"])}/#{rest}"

    # Repeats a call while the agent is unavailable and the job is still this worker's.
    def call(message, verb, rest, body = "", headers = {})
      backoff = Engine::Pause.new
      begin
        complete(Pool.for(@path).call_once(verb, target(rest), body, headers))
      rescue Error => e
        message.revoke(e.code) if REVOCATIONS.include?(e.code) && !message.revoked?
        raise if message.revoked? || !Outage.causes?(e)

        backoff.take
        retry
      end
    end

    def complete(answer)
      return answer if answer.status.between?(200, 201) && (answer.headers.keys & %w[content-length transfer-encoding]).any?

      raise Error.new("bad_answer", "the agent's answer has the status #{answer.status}, or no length")
    end

    def parse(answer)
      answer.json
    rescue JSON::ParserError => e
      raise Error.new("bad_answer", "the agent's answer is not valid: #{e.message[0, 200]}")
    end

    def take_turn
      from = @delivery["give_way_at"]
      @lock.synchronize do
        next false if from.nil? || Duration.now < @ask_at || now < Time.iso8601(from)

        @ask_at = Duration.now + ASK_INTERVAL
        true
      end
    end

    def ask
      Pool.for(@path).call_once("POST", target("give-way")).json["give_way"] == true
    rescue StandardError
      false
    end
  end
end
