# frozen_string_literal: true

Rails.application.configure do
  config.active_job.queue_adapter = ENV.fetch("ADAPTER", "fairlead").to_sym
  config.action_mailer.deliver_later_queue_name = "mailers"
  config.action_mailer.delivery_method = :test
  config.fairlead.fair_share = ->(_job) { Current.account }
  config.fairlead.queue_names = { mailers: "post" }
  # Production does this too. Otherwise the first jobs load the translations in several threads at once, which can crash Ruby 3.1.
  config.after_initialize { I18n.eager_load! }
end

Rails.application.executor.to_complete do
  held = ActiveRecord::Base.connection_pool.active_connection?
  $stdout.write("executor completed\n") if Thread.current[:probed] && !held
end
