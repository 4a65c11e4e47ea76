name: newest-deno
# The only job whose Deno is not pinned. It shows what a new release breaks, without failing unrelated changes.
on:
  schedule:
    - cron: "17 4 * * 1"
  workflow_dispatch:
permissions:
  contents: read
env:
  DENO_NO_UPDATE_CHECK: "1"
jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v4
      - uses: denoland/setup-deno@v2
        with:
          deno-version: latest
      - run: deno task test
      - run: deno task test integration
        if: ${{ !cancelled() }}
