name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    # Advisories appear without a commit, so the dependencies are also checked every Monday.
    - cron: "23 5 * * 1"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

# Each job runs as root on Debian 12, with the `rust-version` of Cargo.toml.
jobs:
  verify:
    if: github.event_name != 'schedule'
    runs-on: ubuntu-24.04
    timeout-minutes: 120 # A run takes about 60 minutes on two cores.
    container:
      image: rust:1.100-bookworm
      # The tests create network namespaces, mounts and cgroups. `--init` reaps the children of killed processes.
      # `cargo verify` keeps temporary files in /dev/shm only if it has 8 GiB free and allows execution.
      options: --privileged --init --tmpfs /dev/shm:rw,exec,size=9g
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # The upgrade tests build the newest release from the Git history.
          persist-credentials: false
      - name: Let root use the checkout, which belongs to the runner's user
        run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - name: Install the base software that the image lacks
        env:
          DEBIAN_FRONTEND: noninteractive
        run: |
          rustup component add clippy rustfmt
          apt-get update
          apt-get install -y --no-install-recommends dbus procps systemd systemd-sysv
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - run: .ci/run

  # `.ci/run` omits this test, because Debian 12 does not package mdBook.
  manual:
    if: github.event_name != 'schedule'
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    container:
      image: rust:1.100-bookworm
      options: --privileged --init --shm-size 1g # The browser runs in a network namespace.
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - name: Install mdBook where the test expects it, and the other programs of the test
        env:
          DEBIAN_FRONTEND: noninteractive
        run: |
          rustup component add clippy
          apt-get update
          apt-get install -y --no-install-recommends build-essential chromium-driver debhelper iproute2 nftables
          cargo install --locked --root target/conda mdbook@0.5.2
      - run: cargo verify packaged_book
      - run: cargo dist --manual
      - uses: actions/upload-artifact@v6
        with:
          name: manual
          path: target/dist/manual/share/doc/gslb/html
          if-no-files-found: error

  dependencies:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    container: rust:1.100-bookworm
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - run: cargo install --locked cargo-deny@0.19.0
      - run: cargo deny --locked --workspace check advisories licenses

  fuzz:
    if: github.event_name != 'schedule'
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    container: rust:1.100-bookworm
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - name: Build the fuzz targets, and run each on its seeds
        run: tests/fuzz/run 0
