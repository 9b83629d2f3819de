# Runs each week too, because a vulnerability can be published while the code does not change.
name: Vulnerabilities

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "23 5 * * 1"
  workflow_call:

permissions:
  contents: read

jobs:
  govulncheck:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          # The Go that builds releases, since its standard library is checked too.
          go-version: "1.27"
          check-latest: true
          cache: false
      - run: make vulncheck
