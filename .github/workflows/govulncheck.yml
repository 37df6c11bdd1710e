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
          go-version: 1.26.x
          check-latest: true # the standard library is checked too
      - run: make vulncheck
