# frozen_string_literal: true

module Fairlead
  VERSION = "1.2.0"
end
