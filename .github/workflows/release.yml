# Builds a release from a tag, and publishes it. A run that is started by hand on a branch only builds and checks.
# This workflow passes actionlint, but has not run on GitHub yet.
name: Release

on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+*"]
  workflow_dispatch:

permissions:
  contents: read

defaults:
  run:
    shell: bash

env:
  TWINE: twine==7.0.0

jobs:
  ci:
    uses: ./.github/workflows/ci.yml

  # CI leaves out most earlier releases, and the checks that compile for long.
  everything:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    container:
      image: python:3.15-bookworm # ci.yml gives the reasons for this image and its options
      options: --privileged --init --shm-size 1g
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the tests build earlier releases from the history
          persist-credentials: false
      - run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          cache: false
      - uses: actions/setup-node@v5
        with:
          node-version: "26"
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: "25"
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
          generate-run-shell: false
      - run: make everything
        env:
          GOTOOLCHAIN: auto # a tool that .ci/run installs may need a newer Go

  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the go command takes the version from the tags
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27" # go.mod names the patch that builds the binaries, and the scan demands the newest
          check-latest: true
          cache: false # a release takes nothing from earlier runs
      - uses: actions/setup-python@v6
        with:
          python-version: "3.15"
      - uses: actions/setup-node@v5
        with:
          node-version: "26"
      - uses: ruby/setup-ruby@v1
        with:
          ruby-version: "3.1"
      - name: Check that the source declares the tag's version
        if: github.ref_type == 'tag'
        run: |
          go test ./internal/version
          declared=v$(jq --raw-output .version clients/node/package.json)
          if [[ ${GITHUB_REF_NAME%%-*} != "${declared%%-*}" ]]; then
            echo "the tag is $GITHUB_REF_NAME, but the source declares $declared" >&2
            exit 1
          fi
      - run: make release
      - run: deploy/release/scan dist
      - run: pip install "$TWINE" && deploy/release/verify dist
      - uses: actions/upload-artifact@v4
        with:
          name: dist
          path: dist/
          if-no-files-found: error
          overwrite: true # in a second run
      # The site's simulator is built from the same modules as the binary.
      - run: make site && cp LICENSE dist/THIRD_PARTY_NOTICES.txt dist/site/
      - uses: actions/upload-pages-artifact@v4
        with:
          name: site-${{ github.run_attempt }}
          path: dist/site
      - id: site
        run: echo "name=site-$GITHUB_RUN_ATTEMPT" >>"$GITHUB_OUTPUT"
    outputs:
      site: ${{ steps.site.outputs.name }}

  attach:
    needs: [ci, everything, build]
    if: github.ref_type == 'tag'
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v5
        with:
          name: dist
      - run: sha256sum --check SHA256SUMS
      - name: Create the release with its files and checksums, unless an earlier run has attached the same files
        run: |
          case $(gh release view "$GITHUB_REF_NAME" --json isDraft --jq .isDraft || true) in
          true)
            echo "$GITHUB_REF_NAME has a draft, perhaps from a run that was cut off: delete it, and run this job again" >&2
            exit 1
            ;;
          false)
            gh release download "$GITHUB_REF_NAME" --pattern SHA256SUMS --output - | diff - SHA256SUMS
            exit
            ;;
          esac
          gh release create "$GITHUB_REF_NAME" ./* --verify-tag --prerelease="$PRERELEASE" --title "Fairlead ${GITHUB_REF_NAME#v}" \
            --notes "See the [changelog]($GITHUB_SERVER_URL/$GH_REPO/blob/$GITHUB_REF_NAME/CHANGELOG.md)."
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
          PRERELEASE: ${{ contains(github.ref_name, '-') }}

  # This job and the next stay off until the owner sets them up, as deploy/release/OWNER.md describes. They skip pre-releases.
  publish:
    needs: attach
    if: vars.PUBLISH_PACKAGES == 'true' && !contains(github.ref_name, '-')
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    environment: registries
    permissions:
      contents: read
      id-token: write # the registries trust this workflow, so it needs no stored token
      packages: write
    steps:
      - uses: actions/checkout@v5
        with:
          sparse-checkout: deploy/release
          persist-credentials: false
      - uses: actions/download-artifact@v5
        with:
          name: dist
          path: dist
      - uses: actions/setup-python@v6
        with:
          python-version: "3.15"
      - uses: actions/setup-node@v5
        with:
          node-version: "26"
      - uses: ruby/setup-ruby@v1
        with:
          ruby-version: "3.1"
      - run: pip install "$TWINE"
      - name: Log in to the container registry
        run: |
          skopeo login --username "$GITHUB_ACTOR" --password-stdin ghcr.io <<<"$TOKEN"
          helm registry login --username "$GITHUB_ACTOR" --password-stdin ghcr.io <<<"$TOKEN"
        env:
          TOKEN: ${{ github.token }}
      - uses: rubygems/configure-rubygems-credentials@v1.0.0
      - run: CONTAINER_REGISTRY="ghcr.io/${GITHUB_REPOSITORY_OWNER,,}" deploy/release/publish dist

  site:
    needs: [build, attach]
    if: vars.PUBLISH_SITE == 'true' && !contains(github.ref_name, '-')
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    environment: github-pages
    permissions:
      id-token: write
      pages: write
    steps:
      - uses: actions/deploy-pages@v4
        with:
          artifact_name: ${{ needs.build.outputs.site }}
