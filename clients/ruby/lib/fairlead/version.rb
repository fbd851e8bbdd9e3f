# frozen_string_literal: true

module Fairlead
  VERSION = "1.4.0"
end
