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

jobs:
  checks:
    runs-on: ubuntu-latest
    # .ci/run needs root on Debian. Node 20 is the oldest that Varve supports.
    container:
      image: node:20-bookworm
      # The durability tests mount small disks and trace system calls.
      options: --init --cap-add SYS_ADMIN --cap-add SYS_PTRACE --security-opt apparmor=unconfined
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v5
        with:
          # The upgrade tests run earlier releases.
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version-file: examples/signed-go/go.mod
          cache: false
      # Provides the Python of LocalStack.
      - uses: mamba-org/setup-micromamba@v2
      - name: Prepare the container
        run: |
          chown -R root: "$GITHUB_WORKSPACE" "$HOME"
          apt-get update -q
          apt-get install -y -q --no-install-recommends jq python3-venv
          npm install --global npm@11
      - name: Install Java for the stream client
        if: inputs.full || github.event_name == 'schedule'
        run: apt-get install -y -q --no-install-recommends default-jdk-headless maven
      - run: ${{ (inputs.full || github.event_name == 'schedule') && 'npm run test:full' || 'bash .ci/run' }}
