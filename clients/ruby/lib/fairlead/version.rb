# frozen_string_literal: true

module Fairlead
  VERSION = "1.3.0"
end
