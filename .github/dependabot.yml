version: 2
updates:
  - package-ecosystem: gomod
    directories: [/, /bench/rivals, /internal/aep/e2e/otel/testdata/goagent]
    schedule:
      interval: weekly
    commit-message:
      prefix: go.mod
    # CI is long, so small updates share a pull request.
    groups:
      modules:
        update-types: [minor, patch]

  - package-ecosystem: github-actions
    directories: [/]
    schedule:
      interval: weekly
    commit-message:
      prefix: ci
    groups:
      actions:
        patterns: ["*"]

  - package-ecosystem: docker
    directories: [/docs/deploy]
    schedule:
      interval: weekly
    commit-message:
      prefix: docs/deploy

  - package-ecosystem: npm
    directories: [/engine/client/js]
    schedule:
      interval: weekly
    commit-message:
      prefix: engine/client/js

  - package-ecosystem: pip
    directories: [/engine/client/python]
    schedule:
      interval: weekly
    commit-message:
      prefix: engine/client/python
