# frozen_string_literal: true

# Enqueued by ReportJob, whose tenant it inherits.
class MailJob < ApplicationJob
  def perform(number)
    puts "#{Fairlead.current_message.key}: mail #{number}"
  end
end
