name: weekly
on:
  schedule:
    - cron: "17 4 * * 1"
  workflow_dispatch:
permissions:
  contents: read
env:
  DENO_NO_UPDATE_CHECK: "1"
jobs:
  # The gate, with all cases of the sweeps that it samples for a commit.
  full:
    runs-on: ubuntu-latest
    timeout-minutes: 240
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - uses: actions/setup-python@v7
        with:
          python-version-file: .python-version
      - uses: mamba-org/setup-micromamba@v3
      # As root: the script installs packages, and some tests create namespaces and mounts.
      - run: sudo env "PATH=$PATH" bash .ci/run --full

  # The only job whose Deno is not pinned. It shows what a release breaks, without failing unrelated changes.
  newest-deno:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v7
      - uses: denoland/setup-deno@v2
        with:
          deno-version: latest
      - run: deno task test static unit
      - run: deno task test integration
        if: ${{ !cancelled() }}
