name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:
  workflow_call: # a release waits for all of this

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  list:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    outputs:
      stages: ${{ steps.list.outputs.stages }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - id: list
        shell: bash
        run: .ci/run --list | jq --raw-input --null-input --raw-output '"stages=\([inputs])"' >>"$GITHUB_OUTPUT"

  stage:
    name: ${{ matrix.stage }}
    needs: list
    strategy:
      fail-fast: false
      matrix:
        stage: ${{ fromJSON(needs.list.outputs.stages) }}
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      # .ci/run installs packages of Debian 12 as root. This image also has git, curl and the C compiler for the race detector.
      image: python:3.15-bookworm
      # Some tests create mount and process namespaces. Others leave orphans, which process 1 must reap. Chromium needs the shared memory.
      options: --privileged --init --shm-size 1g
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the compatibility tests build earlier releases from the history
          persist-credentials: false
      - name: Let root use the runner's checkout
        run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          cache: false # its key is the same for all stages, so the quickest stage would fill it
      # GitHub never updates a cache, so the key has the day, and each day builds on the latest cache. Each month starts afresh,
      # which drops the modules and tools that are no longer used.
      - id: date
        run: date --utc '+month=%Y-%m%nday=%d' >>"$GITHUB_OUTPUT"
      - uses: actions/cache@v4
        with:
          path: |
            ~/.cache/go-build
            ~/.cache/golangci-lint
            ~/go/pkg/mod
          key: go-${{ matrix.stage }}-${{ steps.date.outputs.month }}-${{ steps.date.outputs.day }}-${{ hashFiles('**/go.sum', '.ci/releases', '.ci/frameworks', '.ci/tool') }}
          restore-keys: go-${{ matrix.stage }}-${{ steps.date.outputs.month }}-
      # Go does not see the files that a test's child processes read, so an earlier pass proves nothing.
      - run: go clean -testcache
      - uses: actions/setup-node@v5
        with:
          node-version: "26"
      - uses: actions/setup-java@v5
        if: matrix.stage == 'test:scale' # it runs the manual's examples
        with:
          distribution: temurin
          java-version: "25"
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
          generate-run-shell: false
      - run: .ci/run "$STAGE"
        env:
          STAGE: ${{ matrix.stage }}
          GOTOOLCHAIN: auto # a tool that .ci/run installs may need a newer Go

  # The tests need Debian on x86-64. On the other platforms of a release, its binary runs the main job.
  platform:
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04-arm, macos-15, macos-15-intel]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          cache-dependency-path: go.sum
      - run: deploy/release/build -o bin/fairlead ./cmd/fairlead
      - run: .ci/smoke "$PWD/bin/fairlead"

  # Branch protection can require this one check. It must always run, because GitHub counts a skipped check as passed.
  ci:
    needs: [stage, platform]
    if: always()
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    steps:
      - run: test "$RESULTS" = "success success"
        env:
          RESULTS: ${{ needs.stage.result }} ${{ needs.platform.result }}
