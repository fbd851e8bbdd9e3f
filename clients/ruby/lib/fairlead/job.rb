# frozen_string_literal: true

require "time"
require_relative "draft"

module Fairlead
  # The +key+ with which a lookup or a list searches all tenants. No input from a user can turn into it.
  ANY_TENANT = Object.new.tap { |key| key.define_singleton_method(:inspect) { "Fairlead::ANY_TENANT" } }.freeze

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
    NO_KEY = "Without a key, only a job without a tenant matches: pass the tenant's key, or Fairlead::ANY_TENANT"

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

    # Like reference, but always says in which tenants to search for an id, because the agent's default is all of them.
    def self.lookup_reference(seq, id, key)
      named = reference(seq, id, ANY_TENANT.equal?(key) ? nil : key)
      named[:seq] ? named : named.merge(tenant_filter(key))
    end

    # Returns the parameters that limit a lookup or a list to a tenant. Nil, as from a user who has no tenant, must not match all.
    def self.tenant_filter(key)
      return {} if ANY_TENANT.equal?(key)

      filter(key: key.nil? ? "" : key)
    end

    # Runs a lookup. If that finds no job and has not searched the tenants, its error says so.
    def self.explaining(query)
      yield
    rescue Error => e
      raise unless e.code == "unknown_job" && query[:key] == ""

      raise Error.new(e.code, "#{e.detail}. #{NO_KEY}", status: e.status), cause: nil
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
