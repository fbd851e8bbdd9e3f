# frozen_string_literal: true

class NoteMailer < ApplicationMailer
  def note
    mail(to: "someone@example.com", body: "")
  end

  def self.deliver_mail(*)
    super.tap { $stdout.write("mail delivered\n") }
  end
end
