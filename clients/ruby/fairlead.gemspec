# frozen_string_literal: true

require_relative "lib/fairlead/version"

Gem::Specification.new do |spec|
  spec.name = "fairlead"
  spec.version = Fairlead::VERSION
  spec.summary = "Fairlead's client and Active Job adapter: priorities and fair shares between tenants on NATS JetStream"
  spec.authors = ["The Fairlead authors"]
  spec.license = "Apache-2.0"
  spec.homepage = "https://github.com/fairlead/fairlead"
  spec.metadata = { "changelog_uri" => "#{spec.homepage}/blob/main/CHANGELOG.md", "rubygems_mfa_required" => "true" }
  spec.required_ruby_version = ">= 3.1"
  spec.files = Dir.glob(%w[lib/**/*.rb sig/**/*.{rbs,yaml} README.md LICENSE], base: __dir__)
  spec.bindir = "exe"
  spec.executables = ["fairlead-jobs"]
end
