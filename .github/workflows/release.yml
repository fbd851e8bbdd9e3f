# Builds a release from a tag. This workflow passes actionlint, but has not run on GitHub yet.
name: Release

on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+*"]

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  # CI runs the programs and rolling upgrades of only three releases.
  compatibility:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    container:
      image: python:3.11-bookworm # as in ci.yml, because .ci/ruby installs packages of Debian 12 as root
      options: --init
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the tests build earlier releases from the history
          persist-credentials: false
      - run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/setup-go@v6
        with:
          go-version: "1.26"
          cache: false
      - uses: actions/setup-node@v5
        with:
          node-version: "20"
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
          generate-run-shell: false
      - run: .ci/run releases
        env:
          GOTOOLCHAIN: auto # a tool that .ci/run installs may need a newer Go

  build:
    needs: compatibility
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the go command takes the version from the tags
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version-file: deploy/release/go.mod
          cache: false # a release takes nothing from earlier runs
      - uses: actions/setup-python@v6
        with:
          python-version: "3.11"
      - uses: actions/setup-node@v5
        with:
          node-version: "20"
      - uses: ruby/setup-ruby@v1
        with:
          ruby-version: "3.1"
      - name: Check that the source declares the tag's version
        run: |
          go test ./internal/version
          declared=v$(jq --raw-output .version clients/node/package.json)
          if [[ ${GITHUB_REF_NAME%%-*} != "${declared%%-*}" ]]; then
            echo "the tag is $GITHUB_REF_NAME, but the source declares $declared" >&2
            exit 1
          fi
      - run: make release
      - uses: actions/upload-artifact@v4
        with:
          name: dist
          path: dist/
          if-no-files-found: error

  attach:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v5
        with:
          name: dist
      - run: sha256sum --check SHA256SUMS
      - name: Create the release with its files and checksums
        run: |
          gh release create "$GITHUB_REF_NAME" ./* --verify-tag --prerelease="$PRERELEASE" --title "Fairlead ${GITHUB_REF_NAME#v}" \
            --notes "See the [changelog]($GITHUB_SERVER_URL/$GH_REPO/blob/$GITHUB_REF_NAME/CHANGELOG.md)."
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
          PRERELEASE: ${{ contains(github.ref_name, '-') }}

  # This job stays off until the owner sets it up, as deploy/release/README.md describes. It skips pre-releases.
  publish:
    needs: attach
    if: vars.PUBLISH_PACKAGES == 'true' && !contains(github.ref_name, '-')
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    environment: registries
    permissions:
      id-token: write # the registries trust this workflow, so it needs no stored token
    strategy:
      fail-fast: false
      matrix:
        registry: [pypi, npm, rubygems]
    steps:
      - uses: actions/download-artifact@v5
        with:
          name: dist
      - if: matrix.registry == 'pypi'
        run: mkdir dist && mv ./*.whl fairlead_client-*.tar.gz dist/
      - if: matrix.registry == 'pypi'
        uses: pypa/gh-action-pypi-publish@release/v1
      - if: matrix.registry == 'npm'
        uses: actions/setup-node@v5
        with:
          node-version: "24" # its npm supports trusted publishing
      - if: matrix.registry == 'npm'
        run: for package in ./fairlead-bin-*.tgz ./fairlead-node-*.tgz; do npm publish "$package"; done
      - if: matrix.registry == 'rubygems'
        uses: rubygems/configure-rubygems-credentials@v1.0.0
      - if: matrix.registry == 'rubygems'
        run: for package in ./*.gem; do gem push "$package"; done
