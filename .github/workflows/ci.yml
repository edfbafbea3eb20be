name: CI

on:
  push:
    branches: [main]
  pull_request:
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

jobs:
  lane:
    runs-on: ubuntu-latest
    # .ci/run needs root on Debian. Node 20 is the oldest that Varve supports.
    container:
      image: node:20-bookworm
      # The durability tests mount small disks and trace system calls.
      options: --init --cap-add SYS_ADMIN --cap-add SYS_PTRACE --security-opt apparmor=unconfined
    timeout-minutes: 180
    strategy:
      fail-fast: false
      matrix:
        lane: [unit, emulator, server, idle]
    steps:
      - uses: actions/checkout@v5
        with:
          # The upgrade tests run earlier releases.
          fetch-depth: 0
          persist-credentials: false
      - if: matrix.lane == 'server'
        uses: actions/setup-go@v6
        with:
          go-version-file: examples/signed-go/go.mod
          cache: false
      # Provides the Python of LocalStack.
      - if: matrix.lane == 'idle'
        uses: mamba-org/setup-micromamba@v2
      - name: Prepare the container
        run: |
          chown -R root: "$GITHUB_WORKSPACE" "$HOME"
          apt-get update -q
          apt-get install -y -q --no-install-recommends jq python3-venv
          npm install --global npm@11
      # The whole sweep would outlast the job.
      - if: inputs.full
        run: printf '%s\n' VARVE_TEST_FULL=1 VARVE_SIM_SEEDS=200 >> "$GITHUB_ENV"
      - run: bash .ci/run ${{ matrix.lane }}
