# frozen_string_literal: true

module Fairlead
  VERSION = "1.5.0"
end
