name: Nightly

on:
  schedule:
    - cron: "17 1 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  nightly:
    name: ${{ matrix.command }}
    strategy:
      fail-fast: false
      matrix:
        command: [.ci/run all --no-skips, chaos/nightly]
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    # The scripts install Debian's packages, and need loop devices, control groups and namespaces.
    container:
      image: node:26-bookworm
      options: --privileged --init --volume /dev:/dev
    env:
      RAFTCLUSTER_TEST_LOGS: /tmp/reports/logs
      RAFTCLUSTER_CHAOS_FOLDER: /tmp/reports/chaos
    steps:
      - uses: actions/checkout@v4
        with:
          # The last release is built from the history.
          fetch-depth: 0
          persist-credentials: false
      - run: .ci/prepare
      - uses: actions/setup-dotnet@v4
        with:
          global-json-file: global.json
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: |
          micromamba create --yes --prefix /opt/pwsh --override-channels --channel conda-forge powershell=7.6.6
          ln -s /opt/pwsh/powershell/pwsh /usr/local/bin/
      - run: ${{ matrix.command }}
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: reports-${{ strategy.job-index }}
          path: /tmp/reports
          if-no-files-found: ignore
