# Runs "make test-slow", a job for each of its steps.
name: Nightly

on:
  schedule:
    - cron: "41 2 * * *"
  workflow_dispatch:
  workflow_call:

permissions:
  contents: read

jobs:
  test-slow:
    uses: ./.github/workflows/steps.yml
    with:
      list: list-slow
      minutes: 240
