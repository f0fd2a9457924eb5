name: CI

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
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    name: .ci/run ${{ matrix.arguments }}
    runs-on: ubuntu-24.04
    timeout-minutes: 350
    # .ci/run needs root and Debian. Tests use chroot, mounts and namespaces, and leave orphans for init.
    container:
      image: rust:1.95-bookworm
      options: --privileged --init --tmpfs /dev/shm:rw,exec,size=8g
    strategy:
      fail-fast: false
      matrix:
        # The long tests run at night, and on request.
        arguments: >-
          ${{ fromJSON((github.event_name == 'schedule' || github.event_name == 'workflow_dispatch')
          && '["--suite all --without cluster", "--long tests", "--long install", "--long simulation", "--long chaos", "--long soak", "--long differences", "--long benchmarks", "--long fuzzing"]'
          || '["--without cluster"]') }}
    steps:
      - uses: actions/checkout@v5
        with:
          # The long tests build earlier releases.
          fetch-depth: 0
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          download-micromamba: true
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - name: Prepare the container
        run: |
          git config --global --add safe.directory '*'
          rustup component add clippy rustfmt
      - name: Say what does not run
        run: |
          echo "::notice::Tests that need the files of other projects are skipped: PINTLE_EXTERNAL_DATA is not set."
          echo "::warning::No test runs with real kubelets in this job: they need cgroup v1, which GitHub's runners lack."
      - run: .ci/run ${{ matrix.arguments }}

  # CLUSTER_RUNNER is the label of a runner of your own: see tests/cluster/README.md. It never gets pull requests.
  cluster:
    if: vars.CLUSTER_RUNNER != '' && (github.event_name == 'schedule' || github.event_name == 'workflow_dispatch')
    runs-on: ${{ vars.CLUSTER_RUNNER }}
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - run: .ci/run --long cluster

  # An advisory can appear without a change of ours, so the run at night matters most.
  advisories:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: EmbarkStudios/cargo-deny-action@v2
        with:
          rust-version: "1.95"
          command: check advisories

  macos:
    runs-on: macos-15
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: rustup toolchain install 1.95 --profile minimal
      - run: cargo +1.95 build --locked --workspace --all-targets
      - run: target/debug/pintle version

  arm64:
    runs-on: ubuntu-24.04-arm
    timeout-minutes: 120
    container: rust:1.95-bookworm
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: git config --global --add safe.directory '*'
      - run: cargo xtask package
      # The runner's own pages have 4 KiB.
      - name: Check that jemalloc is built for pages of 64 KiB
        run: |
          _RJEM_MALLOC_CONF=stats_print:true target/dist/pintle version 2>&1 | grep -x 'Page size: 65536'
