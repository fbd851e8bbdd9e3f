# frozen_string_literal: true

require_relative "support/agent"
require_relative "support/scripted_agent"

# A worker with the option prefetch, as its agent sees it. The scripts deliver more jobs than a pull asks for, so that some must wait.
class PrefetchTest < Minitest::Test
  Engine = Fairlead::Engine

  # Its handler keeps the interpreter lock until the test opens the pipe.
  BLOCKING_WORKER = <<~RUBY
    $stdout.sync = true
    open = Fiddle::Function.new(Fiddle::Handle::DEFAULT["open"], [Fiddle::TYPE_VOIDP, Fiddle::TYPE_INT], Fiddle::TYPE_INT, need_gvl: true)
    Fairlead.work("q", concurrency: 1, prefetch: 2, socket: ARGV[0]) do |message|
      puts "started \#{message.seq}"
      nil while open.call(ARGV[1], File::RDONLY).negative?
    end
  RUBY

  def setup
    @agent = ScriptedAgent.new
    @started = []
    @gate = Queue.new
    Fairlead.configuration.logger = @log = Log.new
  end

  def teardown
    @worker&.close
    @gate.close
    @thread&.join
  end

  def start(**options)
    @worker&.close
    @worker = Fairlead::Worker.new("q", socket: @agent.path, helper: false, concurrency: 1, **options) do |message|
      @started << message.seq
      @gate.pop
    end
    @thread = Thread.new(@worker, &:run)
  end

  def declared(pull) = pull.headers.values_at("fairlead-slots", "fairlead-handlers")
  def unstarted(*seqs) = seqs.map { |seq| { "token" => seq.to_s, "result" => "unstarted" } }

  def test_a_bad_value_is_refused_at_once
    [-1, 100_001, 1.5, "2", nil, true].each do |prefetch|
      error = assert_raises(ArgumentError) { Fairlead::Worker.new("q", prefetch:) { nil } }

      assert_equal "prefetch is #{prefetch.inspect}: use 0 to 100000", error.message
    end
  end

  def test_only_a_worker_with_the_option_and_with_slots_asks
    headers = [{ prefetch: 2 }, {}, { prefetch: 2, slots: false }].map do |options|
      @agent = ScriptedAgent.new
      start(concurrency: 3, **options)
      declared(@agent.pull)
    end

    assert_equal [%w[3 3], ["3", nil], [nil, nil]], headers
  end

  def test_a_pull_with_extra_slots_declares_them_and_waits_briefly
    settings = Engine::Settings.new(capsule: "q", concurrency: 4, slots: true, prefetch: 2, path: @agent.path)
    call = Engine::PullCall.new(settings, Engine::State.new(settings, [], nil))
    seen = [[4, 0], [3, 5], [4, 200_000]].map do |slots, extra|
      response = Thread.new { call.ask(Engine::Pulls::Pull.new(number: 1, wanted: 1, session: "s1", slots:, extra:, acks: [])) }
      pull = @agent.pull.tap { |one| one.deliver([], prefetch: "keep_one") }
      [*declared(pull), Fairlead::Duration.seconds("wait", pull.query["wait"]), response.value.prefetch]
    end

    assert_equal [["4", "4", 30.0, "keep_one"], ["8", "3", 0.1, "keep_one"], ["100000", "4", 0.1, "keep_one"]], seen
  end

  def test_a_job_goes_back_while_a_handler_blocks_the_process
    File.mkfifo(pipe = "#{new_folder}/pipe")
    worker = Program.new(RbConfig.ruby, "-I#{GEM}/lib", "-rfairlead", "-rfiddle", "-e", BLOCKING_WORKER, @agent.path, pipe)
    @agent.pull.deliver([1, 2], prefetch: "all")

    assert_equal unstarted(2), @agent.settle.tap(&:confirm).body
    worker.await_output("started 1")
    File.write(pipe, "")

    assert_equal [{ "token" => "1", "result" => "ack" }], @agent.settle.tap(&:confirm).body
    assert_equal ["started 1"], worker.output.scan(/started \d/)
  ensure
    worker&.kill
  end

  def test_a_refused_result_is_dropped_and_the_worker_goes_on
    start(prefetch: 2)
    @agent.pull.deliver([1, 2], prefetch: "all")

    assert_equal unstarted(2), @agent.settle.tap(&:refuse).body
    @gate << :open

    assert_equal [{ "token" => "1", "result" => "ack" }], @agent.settle.tap(&:confirm).body
    assert_equal ["1", [1]], [@agent.pull.query["max"], @started]
    assert_empty @log.grep(/job 2/)
  end

  def test_a_result_is_not_repeated_in_the_next_session
    start(prefetch: 2, concurrency: 2)
    @agent.pull.deliver([1, 2, 3], prefetch: "all")
    late = @agent.settle
    @agent.end_session
    eventually("the next session is open") { @log.grep(/the agent is back/).any? }
    late.confirm("unavailable")
    @gate << :open

    assert_equal [unstarted(3), ["ack"]], [late.body, @agent.settle.tap(&:confirm).body.map { |one| one["result"] }]
    assert_equal %w[1 1], declared(@agent.pull)
  end

  def test_a_prefetched_job_that_was_passed_on_before_a_stop_goes_back
    settings = Engine::Settings.new(capsule: "q", concurrency: 1, slots: true, prefetch: 2, path: @agent.path, abandon_after: 5.0)
    engine = Engine.new(settings, events = Queue.new).tap(&:start)
    @agent.pull.deliver([1], prefetch: "all")
    _, deliveries, received = events.pop
    deliveries.first.first["prefetched"] = true
    Fairlead::Crew.new(Fairlead::Worker.new("q") { nil }.tap(&:stop), engine).deliver(deliveries, received)

    assert_equal unstarted(1), @agent.settle.tap(&:confirm).body
    assert_equal [[:stopping], [:over]], Array.new(2) { events.pop }
  ensure
    engine&.close
  end

  def test_each_job_of_a_backlog_runs_once_across_a_stop
    agent = Agent.new(q: {})
    agent.client.publish_batch("q", Array.new(1000) { |number| { key: "tenant-#{number % 3}" } })
    runs = Queue.new
    [500, 1000].each do |count|
      worker = Fairlead::Worker.new("q", socket: agent.socket, concurrency: 4, prefetch: 4) { |message| runs << [message.seq, message.attempt] }
      working(worker) { eventually("#{count} jobs have run") { runs.size >= count } }
    end
    agent.await_empty("q")
    seqs, attempts = Array.new(runs.size) { runs.pop }.transpose

    assert_equal [1000, 1000, [1]], [seqs.size, seqs.uniq.size, attempts.uniq]
  end
end
