# Dependabot cannot see the versions in the scripts of .ci/, or the workflow's image. Update those by hand.
# The gems have no dependencies.
version: 2
updates:
  - package-ecosystem: gomod
    directories: [/, /client/outbox/dbtest, /deploy/check, /deploy/release, /integration/peers/others]
    schedule: {interval: weekly}
    groups:
      nats: {patterns: ["github.com/nats-io/*"]}
      go: {patterns: ["*"], exclude-patterns: ["github.com/nats-io/*"]}

  - package-ecosystem: npm
    directories: [/, /.ci/lint, /clients/node, /deploy/bin/node, /examples/saas/typescript]
    schedule: {interval: monthly}
    groups:
      node: {patterns: ["*"]}
    ignore:
      # The types must match the oldest supported Node.
      - {dependency-name: "@types/node", update-types: ["version-update:semver-major"]}

  - package-ecosystem: pip
    directories: [/clients/python, /deploy/bin/python, /deploy/release]
    schedule: {interval: monthly}
    versioning-strategy: increase-if-necessary # the client's lower bounds are promises to its users
    groups:
      python: {patterns: ["*"]}

  - package-ecosystem: docker
    directory: /deploy/compose/dev
    schedule: {interval: monthly}

  - package-ecosystem: docker-compose
    directories: [/deploy/compose, /deploy/compose/dev]
    schedule: {interval: monthly}
    groups:
      images: {patterns: ["*"]}
    ignore:
      - dependency-name: fairlead # built locally

  - package-ecosystem: github-actions
    directory: /
    schedule: {interval: monthly}
    groups:
      actions: {patterns: ["*"]}
