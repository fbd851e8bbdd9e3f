# frozen_string_literal: true

# An ordinary job: only its line of output knows of Fairlead.
class ReportJob < ApplicationJob
  def perform(number, mail: false)
    puts "#{Fairlead.current_message.key}: report #{number}"
    MailJob.perform_later(number) if mail
  end
end
