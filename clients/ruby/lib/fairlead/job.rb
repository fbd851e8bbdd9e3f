# frozen_string_literal: true

require "time"
require_relative "draft"

module Fairlead
  # The agent's answer to a publish. A delayed job has a handle in +delayed+, and no +seq+ yet.
  Published = Struct.new(:queue, :priority, :key, :seq, :duplicate, :delayed, keyword_init: true)

  # What became of one job of a batch. +error+ says why it was not stored, or may not have been.
  BatchResult = Struct.new(:seq, :duplicate, :delayed, :error, keyword_init: true)

  # One run of a job.
  Attempt = Struct.new(:attempt, :started_at, :ended_at, :agent, :error, keyword_init: true)

  # A stored step of a job. +value+ is nil unless the lookup has asked for the payload. +signal+ is true for the outcome of a wait.
  Step = Struct.new(:name, :at, :value, :cost, :signal, keyword_init: true)

  # A signal that a job waits for, and when that wait times out.
  AwaitedSignal = Struct.new(:name, :until, keyword_init: true)

  Job = Struct.new(
    :queue, :state, :seq, :delayed, :id, :key, :kind, :priority, :attempt, :enqueued_at, :next_at, :ended_at, :reason, :ahead, :held_back,
    :attempts, :progress, :output, :output_dropped, :snooze_reason, :data, :content_type, :headers, :lock, :lock_limit,
    :place, :expected_at, :at_least, :steps, :paused, :paused_until, :steps_cost, :waiting_for, keyword_init: true
  )

  # A job's state and history. What does not apply is nil.
  class Job
    ENDED = %w[done dead cancelled expired evicted purged replaced].freeze

    # Builds a job from the agent's JSON.
    def self.from(answer)
      lists = { attempts: Attempt, steps: Step, waiting_for: AwaitedSignal }.to_h do |name, struct|
        [name, (answer[name.to_s] || []).map { |entry| struct.new(**known(struct, entry)) }]
      end
      data = answer["data_base64"]&.unpack1("m") || answer["data"]
      new(lock_limit: answer["lock"] && 1, at_least: false, steps_cost: 0, **known(self, answer), **lists, data:)
    end

    # Keeps the members that a struct has, and parses the times.
    def self.known(struct, answer)
      members = answer.transform_keys(&:to_sym).slice(*struct.members)
      members.to_h { |name, value| [name, name.match?(/(\A|_)(at|until)\z/) ? Time.iso8601(value) : value] }
    end

    # Returns the parameters that name one job.
    def self.reference(seq, id, key)
      return filter(id:, key:) if seq.nil? && !id.to_s.empty?
      return { seq: seq.to_i } if id.nil? && key.nil? && seq.to_s.match?(/\A[1-9]\d*\z/)

      raise ArgumentError, "name a job either by its seq (1 or more) or by id: and key:; a delayed job has no seq yet"
    end

    def self.filter(given)
      given.compact.to_h { |name, value| [name, Draft.text(name, value)] }
    end

    # Whether the job will never run again.
    def ended?
      ENDED.include?(state)
    end
  end
end
