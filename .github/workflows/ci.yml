name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    # .ci/run installs Debian's packages, which takes root. The coding agents and systemd run in
    # namespaces, which Docker's default capabilities, seccomp and AppArmor forbid.
    # --init reaps the processes that tests kill. Use this only on a disposable runner.
    container:
      image: golang:1.26-bookworm
      options: --privileged --init --shm-size=1g --ulimit nofile=65536:65536
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
          # "make test-install" and "make test-cluster" build an earlier commit.
          fetch-depth: 0
      # Debian's Node is too old for the coding agents.
      - uses: actions/setup-node@v6
        with:
          node-version: 22
          package-manager-cache: false
      - name: Give root the checkout, or git refuses it
        run: chown -R root:root .
      - run: .ci/run
      - name: Install the packages before a release
        if: github.ref_type == 'tag'
        run: make test-install
