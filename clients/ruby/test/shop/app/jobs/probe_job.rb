# frozen_string_literal: true

# Says what it finds around itself, and leaves state behind.
class ProbeJob < ApplicationJob
  def perform
    found = "account=#{Current.account.inspect} executor=#{Rails.application.executor.active?}"
    $stdout.write("probe: key=#{Fairlead.current_message.key} #{found} cache=#{ActiveRecord::Base.connection.query_cache_enabled}\n")
    Current.account = "leaked"
    Thread.current[:probed] = true
  end
end
