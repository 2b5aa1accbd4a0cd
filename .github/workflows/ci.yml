# Runs the default tier of .ci/run. See docs/internals/checks.md.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:
    inputs:
      steps:
        description: The tier or the steps for .ci/run, separated by spaces
        default: default

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.event.pull_request.number || github.run_id }}
  cancel-in-progress: true

jobs:
  checks:
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ github.event_name == 'workflow_dispatch' && 360 || 90 }}
    # .ci/run installs Debian's packages as root. Debian 12 has the JDK 17 that the checked-in
    # jar needs, and has Chromium, PostgreSQL and Prometheus as ordinary packages.
    container:
      image: golang:1.26-bookworm
      # The init process reaps the servers that the scripts stop. PostgreSQL uses /dev/shm.
      options: --init --shm-size 1g
      volumes:
        - /usr/local/lib/android:/unused/android
        - /usr/share/dotnet:/unused/dotnet
    env:
      DEBIAN_FRONTEND: noninteractive
    steps:
      # The container shares the runner's disk, which the build cache and the servers could fill.
      - name: Free disk space
        run: |
          find /unused -mindepth 2 -delete
          df -h /
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # The step api reads the released commits.
          persist-credentials: false
      # Debian 12 has only Node.js 18.
      - uses: actions/setup-node@v5
        with:
          node-version: 24
          package-manager-cache: false
      # The checkout belongs to the runner's user, and Git refuses it for root otherwise.
      - name: Trust the checkout
        run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - name: Run the checks
        shell: bash
        env:
          CI_STEPS: ${{ inputs.steps || 'default' }}
        run: |
          read -ra names <<< "$CI_STEPS"
          .ci/run "${names[@]}"

  # This job needs Go's vulnerability database, so it is no step of .ci/run. A new advisory can fail it without a change.
  vulnerabilities:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    container: golang:1.26-bookworm
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Trust the checkout
        run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - name: Look for known vulnerabilities
        run: go run golang.org/x/vuln/cmd/govulncheck@v1.11.0 ./...
