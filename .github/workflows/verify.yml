name: verify

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  targets:
    runs-on: ubuntu-24.04
    outputs:
      list: ${{ steps.list.outputs.list }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - id: list
        env:
          # The groups of verify-slow run at night and on request.
          WITH_GROUPS: ${{ contains('schedule workflow_dispatch', github.event_name) }}
        run: |
          { echo verify; if "$WITH_GROUPS"; then make groups | awk '{ print "verify-" $1 }'; fi; } |
            jq --raw-input --null-input --raw-output '"list=\([inputs])"' >>"$GITHUB_OUTPUT"

  verify:
    needs: targets
    strategy:
      fail-fast: false
      matrix:
        target: ${{ fromJSON(needs.targets.outputs.list) }}
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
        with:
          # The tests of upgrades build the previous release from the history.
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version-file: sdk-bindings/go/go.mod
          cache: false
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      - uses: actions/setup-python@v6
        with:
          python-version: "3.15"
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: 25
      - uses: mamba-org/setup-micromamba@v2
      - name: Install Maven and GCC
        run: |
          curl --fail --silent --show-error https://repo.maven.apache.org/maven2/org/apache/maven/apache-maven/3.10.3/apache-maven-3.10.3-bin.tar.gz |
            tar --extract --gzip --directory "$RUNNER_TEMP"
          micromamba create --quiet --yes --channel conda-forge --prefix "$RUNNER_TEMP/gcc" gcc=16
          printf '%s\n' "$RUNNER_TEMP/apache-maven-3.10.3/bin" "$RUNNER_TEMP/gcc/bin" >>"$GITHUB_PATH"
      - name: make ${{ matrix.target }}
        env:
          CHROMIUM: /usr/bin/google-chrome
          GOAL: ${{ matrix.target }}
        # Network namespaces need root.
        run: sudo --preserve-env env "PATH=$PATH" "HOME=$HOME" make "$GOAL"
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: logs-${{ matrix.target }}
          path: target/checks
