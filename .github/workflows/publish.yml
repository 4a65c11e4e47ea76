name: publish

# A tag such as v0.4.0 publishes that version to JSR, and makes a GitHub release with the npm tarball
# (docs/internals/releasing.md).
on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  # The tests download and run packages from npm. Every step of a job can ask for its OIDC token, so they are
  # kept out of the job that may publish.
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 120 # unlike the gate, this runs all of "integration", not a sample
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - uses: denoland/setup-deno@v2
        with:
          deno-version: v2.9.11
      - name: The tag names the version, and the changelog has it
        run: |
          version="$(deno eval 'console.log(JSON.parse(Deno.readTextFileSync("deno.json")).version)')"
          test "v$version" = "$GITHUB_REF_NAME"
          grep -qF "## $version" CHANGELOG.md
      - run: deno task test static unit
      - run: deno task test integration
      - run: deno task test seeds
      - run: deno task test runtimes # installs the npm package, and runs it on Node and Bun

  publish:
    needs: test
    runs-on: ubuntu-latest
    timeout-minutes: 20
    environment: jsr
    permissions:
      contents: write # for the GitHub release
      id-token: write # JSR authenticates this repository by its OIDC token, so no secret is needed
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - uses: denoland/setup-deno@v2
        with:
          deno-version: v2.9.11
      # The dry run comes first, because JSR never deletes a version.
      - run: deno task release
      - run: deno task release --publish
      - name: A GitHub release has the npm tarball
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          notes="[Changelog]($GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME/CHANGELOG.md)"
          gh release create "$GITHUB_REF_NAME" --verify-tag --notes "$notes" "dask-distributed-${GITHUB_REF_NAME#v}.tgz"
