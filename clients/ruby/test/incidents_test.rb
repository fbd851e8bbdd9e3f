# frozen_string_literal: true

require_relative "support/agent"
require "logger"
require_relative "../lib/fairlead/active_job"

ActiveJob::Base.queue_adapter = :fairlead
ActiveJob::Base.logger = Logger.new(nil)

class FragileJob < ActiveJob::Base
  cattr_accessor :behaviour
  retry_on IOError, wait: 3600
  retry_on KeyError, attempts: 1
  discard_on RangeError

  def perform(number = 0) = behaviour.call(number)
end

# It retries as a continuation does after an error.
class ResumingJob < ActiveJob::Base
  def perform(fails)
    fails ? raise(IOError) : retry_job(wait: 3600)
  rescue IOError
    retry_job(wait: 3600)
  end
end

class ReminderJob < ActiveJob::Base
  def perform = nil
end

# Records the arguments of each request.
module Recording
  CALLS = [] # rubocop:disable Style/MutableConstant -- it collects

  def call(*arguments, **options, &)
    CALLS << [arguments, options].inspect
    super
  end
end
Fairlead::Connection.prepend(Recording)

# The incidents of docs/incidents.md, with Active Job's workers. grace_test.rb has the deploy of a new class.
class IncidentsTest < Minitest::Test
  def setup
    @agent = Agent.new(default: { history: "1h" }, spare: {})
    @gate = Queue.new
    Fairlead.configure do |c|
      c.socket = @agent.socket
      c.logger = Log.new
    end
  end

  def teardown = @agent.kill
  def worker(*more) = Fairlead::ActiveJob.worker(["default", *more], concurrency: 1, helper: false)
  def count(field, kind = "FragileJob") = @agent.queue("default")["kinds"].to_a.sum { |row| row["kind"] == kind ? row[field] : 0 }

  def with_a_stuck_worker
    FragileJob.behaviour = ->(_) { @gate.pop }
    job = FragileJob.perform_later
    working(worker) do
      eventually("the job is stuck") { @gate.num_waiting == 1 }
      yield job
    ensure
      @gate.close
    end
  end

  # Other queues give the sick worker a capsule of its own, as another pod has.
  def test_a_sick_worker_is_slowed_and_named_however_its_errors_are_handled
    with_a_stuck_worker do
      FragileJob.behaviour = ->(number) { raise [IOError, KeyError, RangeError][number % 3] }
      20.times { |number| FragileJob.perform_later(number) }
      working(worker("spare")) do
        eventually("20 jobs are settled") { @agent.workers.sum { |one| one["acks"] + one["failures"] } == 20 }
        failing = @agent.capsules.select { |capsule| capsule["failing"] }
        assert_equal(["queues:default,spare"], failing.map { |capsule| capsule["name"] })
        assert_includes failing.first["queues"].first["why"], "failing"
      end
    end
  end

  def test_a_retry_counts_as_a_failure_names_its_delivery_and_wakes
    tokens = []
    FragileJob.behaviour = ->(_) { raise IOError if (tokens << Fairlead::ActiveJob::Execution.current.message.token).one? }
    FragileJob.perform_later
    ReminderJob.set(wait: 3600).perform_later
    working(worker) do
      eventually("the job ends") { count("ended") == 1 }
      assert_equal [1, 1], [count("failed"), @agent.wake_all("default")]
      eventually("its retry ends") { count("ended") == 2 }
    end
    assert_equal [1, 0], [count("failed"), count("started", "ReminderJob")]
    assert_equal 1, Recording::CALLS.grep(/Fairlead-Delivery\W+#{Regexp.escape(tokens.first)}/).size
  end

  def test_perform_later_and_retry_on_wait_for_the_next_agent
    FragileJob.behaviour = ->(child) { @gate.pop && (child.zero? ? raise(IOError) : ReminderJob.set(wait: 3600).perform_later) }
    2.times { |child| FragileJob.perform_later(child) }
    working(Fairlead::ActiveJob.worker(["default"], concurrency: 2, helper: false)) do
      eventually("both jobs run") { @gate.num_waiting == 2 }
      restart_during_publishes(2)
      eventually("both jobs end") { jobs_in(:done).size == 2 }
    end
    assert_equal [%w[FragileJob ReminderJob], [1, 1]], [jobs_in(:delayed).map(&:kind).sort, jobs_in(:done).map(&:attempt)]
    assert_equal 1, Fairlead.logger.grep(/FragileJob, key .* has handled the error: IOError/).size
  end

  def jobs_in(state) = Fairlead.jobs("default", state:).to_a

  def restart_during_publishes(count)
    @agent.stop
    Recording::CALLS.clear
    count.times { @gate << true }
    @gate.close # a second run must not block
    eventually("all have tried") { Recording::CALLS.grep(%r{/default/messages}).uniq.size == count }
    @agent.start
  end

  def test_a_jobs_own_retry_is_a_failure_only_after_an_error
    [true, false].each { |fails| ResumingJob.perform_later(fails) }
    working(worker) { eventually("both jobs end") { count("ended", "ResumingJob") == 2 } }
    assert_equal 1, count("failed", "ResumingJob")
  end

  def test_a_paused_kind_waits_and_a_stuck_job_is_found
    @agent.control_kind("default", "ReminderJob", "pause")
    ReminderJob.perform_later
    with_a_stuck_worker do |job|
      assert_equal([Process.pid], @agent.workers.filter_map { |one| one["pid"] if one.to_s.include?(job.job_id) })
      assert_equal 0, count("started", "ReminderJob")
      @gate.close
      @agent.control_kind("default", "ReminderJob", "resume")
      eventually("the paused job runs") { count("ended", "ReminderJob") == 1 }
    end
  end
end
