# The suites of the release gate, with new seeds. The figures of benchmarks on a shared runner are not published.
name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  suites:
    uses: ./.github/workflows/suites.yml
    with:
      gate: release
      seed-base: nightly-${{ github.run_id }}
