# frozen_string_literal: true

class ReportJob < ApplicationJob
  queue_as "reports.eu"

  def perform(*)
    $stdout.write("report ran\n")
  end
end
