name: ci

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: true

env:
  DENO_NO_UPDATE_CHECK: "1"

jobs:
  # The gate, as on any other machine.
  linux:
    runs-on: ubuntu-latest
    timeout-minutes: 90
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
      - run: sudo env "PATH=$PATH" bash .ci/run

  others:
    strategy:
      fail-fast: false
      matrix:
        os: [macos-latest, windows-latest]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 120 # all of "integration", not the gate's sample
    # docs/reference/platforms.md lists what is known to work on each platform.
    continue-on-error: ${{ matrix.os == 'windows-latest' }}
    steps:
      - uses: actions/checkout@v7
      - uses: denoland/setup-deno@v2
        with:
          deno-version: v2.9.11
      - run: deno task test static unit
      - run: deno task test integration
        if: ${{ !cancelled() }}

  # The tests must also pass with the real @std modules instead of the stand-ins in vendor/.
  real-std:
    runs-on: ubuntu-latest
    timeout-minutes: 180 # all modules, one at a time
    steps:
      - uses: actions/checkout@v7
      - uses: denoland/setup-deno@v2
        with:
          deno-version: v2.9.11
      - run: |
          deno eval 'const { workspace: _, ...c } = JSON.parse(Deno.readTextFileSync("deno.json")); Deno.writeTextFileSync("real-std.json", JSON.stringify(c))'
      - run: deno test -A --no-lock --config real-std.json
