name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:
    inputs:
      full:
        description: Run the full suites, as before a release
        type: boolean

permissions:
  contents: read

concurrency:
  group: ${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: true

env:
  # As `npm run test:full` sets it.
  VARVE_TEST_FULL: ${{ (inputs.full || github.event_name == 'schedule') && '1' || '' }}

jobs:
  lane:
    strategy:
      fail-fast: false
      matrix:
        lane: [unit, emulator, server, idle]
    runs-on: ubuntu-latest
    # .ci/run needs root on Debian.
    container:
      image: node:26-bookworm
      # The durability tests mount small disks and trace system calls.
      options: --init --cap-add SYS_ADMIN --cap-add SYS_PTRACE --security-opt apparmor=unconfined
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v5
        with:
          # The upgrade tests take releases from the history.
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version-file: examples/signed-go/go.mod
          cache: false
      # Provides Python, Java and Maven, of which Debian's are too old.
      - uses: mamba-org/setup-micromamba@v2
      - name: Prepare the container
        run: |
          chown -R root: "$GITHUB_WORKSPACE" "$HOME"
          apt-get update -q
          apt-get install -y -q --no-install-recommends jq
          micromamba create -y -q -p /opt/tools -c conda-forge "python=$(cat .python-version)"
          echo /opt/tools/bin >>"$GITHUB_PATH"
      - name: Install Java for the stream client
        if: env.VARVE_TEST_FULL
        run: micromamba install -y -q -p /opt/tools -c conda-forge openjdk=25 maven=3.10
      - run: bash .ci/run ${{ matrix.lane }}
        env:
          VARVE_COPY_REPORTS: reports
      - uses: actions/upload-artifact@v4
        with:
          name: reports-${{ matrix.lane }}
          path: reports
          if-no-files-found: error
          overwrite: true

  checks:
    needs: lane
    # A skipped job would satisfy a branch protection rule.
    if: always()
    runs-on: ubuntu-latest
    # The reports have absolute paths, and every container has the workspace at the same one.
    container: node:26-bookworm
    timeout-minutes: 10
    steps:
      - name: Require every lane to pass
        run: test '${{ needs.lane.result }}' = success
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v5
        with:
          path: reports
          merge-multiple: true
      - name: Find tests that no lane ran
        run: node test/suites/check-reports.ts reports/*.json
