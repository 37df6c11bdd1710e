# The suites of the release gate, and the searches, all with new seeds.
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
      suites: '["ci", "sim", "race", "scaling", "fuzz", "zoo", "upgrade", "disks", "health", "drills", "parity", "deploy", "soak"]'
      seed-base: nightly-${{ github.run_id }}
