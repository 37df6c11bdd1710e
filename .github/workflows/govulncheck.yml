# Also runs daily, because a vulnerability can be published while the code is unchanged.
name: govulncheck

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "43 4 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  govulncheck:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-go@v6
        with:
          go-version: 1.27.x
          check-latest: true # the standard library is checked too
      # govulncheck is pinned here and not in go.mod, so that users of the module do not depend on it.
      - run: go run golang.org/x/vuln/cmd/govulncheck@v1.11.0 ./...
      - run: go run golang.org/x/vuln/cmd/govulncheck@v1.11.0 -C test/tools ./...
