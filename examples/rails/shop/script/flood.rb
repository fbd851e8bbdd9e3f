# frozen_string_literal: true

Current.set(account: "acme") { 1.upto(200) { |number| ReportJob.perform_later(number) } }
Current.set(account: "globex") { 1.upto(3) { |number| ReportJob.perform_later(number, mail: true) } }
puts "acme has enqueued 200 reports, then globex 3 that each send a mail."
