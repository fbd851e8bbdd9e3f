# frozen_string_literal: true

ActiveSupport.on_load(:active_job) { self.queue_adapter = :fairlead }

# A worker has no current account, so there a job belongs to the account of the job that enqueues it.
Fairlead.configure { |c| c.fair_share = ->(_job) { Current.account } }
