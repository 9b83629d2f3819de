# Runs steps of .ci/run as parallel jobs.
name: Steps

on:
  workflow_call:
    inputs:
      list:
        description: the target of .ci/steps.mk that lists the steps
        type: string
        required: true
      minutes:
        description: the time limit of each
        type: number
        required: true

permissions:
  contents: read

jobs:
  list:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    container: golang:1.27-bookworm
    outputs:
      steps: ${{ steps.list.outputs.steps }}
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - id: list
        env:
          LIST: ${{ inputs.list }}
        run: echo "steps=[$(make "$LIST" | sed 's/.*/"&"/' | paste -sd ,)]" >>"$GITHUB_OUTPUT"

  step:
    name: ${{ matrix.step }}
    needs: list
    strategy:
      fail-fast: false
      matrix:
        step: ${{ fromJSON(needs.list.outputs.steps) }}
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ inputs.minutes }}
    # .ci/run installs Debian's packages, which takes root. The coding agents and systemd run in
    # namespaces, which Docker's default capabilities, seccomp and AppArmor forbid.
    # --init reaps the processes that tests kill. Use this only on a disposable runner.
    container:
      image: golang:1.27-bookworm
      options: --privileged --init --shm-size=1g --ulimit nofile=65536:65536
    env:
      GOCACHE: /go/cache
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
          # Some tests build an earlier release.
          fetch-depth: 0
      # Debian's Node is too old.
      - uses: actions/setup-node@v6
        with:
          node-version: 26
          package-manager-cache: false
      - name: Install micromamba for Kubernetes' tools
        if: matrix.step == 'slow-install'
        uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      # Each step compiles with its own flags, so it has its own cache.
      - uses: actions/cache@v5
        with:
          path: |
            /go/cache
            /go/pkg/mod
          key: go-${{ matrix.step }}-${{ hashFiles('go.sum', 'Makefile') }}
          restore-keys: go-${{ matrix.step }}-
      - name: Give root the checkout, or git refuses it
        run: chown -R root:root .
      - env:
          STEP: ${{ matrix.step }}
        run: .ci/run "$STEP"
