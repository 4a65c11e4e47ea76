name: publish

# A tag such as v0.4.0 publishes that version to JSR (docs/internals/releasing.md).
on:
  push:
    tags: ["v*"]

permissions:
  contents: read
  id-token: write # JSR authenticates this repository by its OIDC token, so no secret is needed

jobs:
  publish:
    runs-on: ubuntu-latest
    timeout-minutes: 45
    environment: jsr
    steps:
      - uses: actions/checkout@v7
      - uses: denoland/setup-deno@v2
        with:
          deno-version: v2.9.10
      - name: The tag names the version, and the changelog has it
        run: |
          version="$(deno eval 'console.log(JSON.parse(Deno.readTextFileSync("deno.json")).version)')"
          test "v$version" = "$GITHUB_REF_NAME"
          grep -qF "## $version" CHANGELOG.md
      - run: deno task test
      - run: deno task test integration
      - run: deno task test seeds
      - run: deno run -A tools/release/publish.ts --publish
