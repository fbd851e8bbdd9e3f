# frozen_string_literal: true

require "socket"
require_relative "program"

# An agent that gives prepared answers in order, and repeats the last. It closes the connection after each. For nil, it stays silent.
class MockAgent
  attr_reader :requests

  def self.answer(status, body) = "HTTP/1.1 #{status} X\r\nConnection: close\r\nContent-Length: #{body.bytesize}\r\n\r\n#{body}"
  def self.refusal(status, code) = answer(status, JSON.generate(error: { code:, message: "as asked" }))

  def initialize(*answers)
    @server = UNIXServer.new("#{new_folder}/mock.sock")
    @requests = []
    @answers = answers
    Thread.new { loop { serve(@server.accept) } }
  end

  def path = @server.path

  private

  def serve(socket)
    head = socket.gets("\r\n\r\n")
    @requests << "#{head[/\A\S+ \S+/]} #{socket.read(head[/Content-Length: (\d+)/, 1].to_i)}".strip
    answer = @answers.size > 1 ? @answers.shift : @answers.first
    answer ? socket.write(answer) : socket.read
  ensure
    socket.close
  end
end
