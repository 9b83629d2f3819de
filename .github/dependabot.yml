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
    directories: [/.ci/js, /docs/examples/ag-ui, /docs/examples/chat, /docs/examples/worker, /engine/client/js]
    schedule:
      interval: weekly
    commit-message:
      prefix: package.json
    # .ci/check-js installs all of these together, so their versions move together.
    groups:
      packages:
        patterns: ["*"]
    ignore:
      # It must be the exact version that @ag-ui/client requires.
      - dependency-name: rxjs

  - package-ecosystem: pip
    directories: [/engine/client/python]
    schedule:
      interval: weekly
    commit-message:
      prefix: engine/client/python
