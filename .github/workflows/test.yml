# Checked with actionlint. It has not run on GitHub.
name: test
on:
  push:
    branches: [main]
  pull_request:
permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    container:
      image: debian:13
      # The tests need namespaces and loop devices.
      options: --privileged --init --volume /dev:/dev
    steps:
      - run: apt-get update && apt-get install -y bzip2 ca-certificates git python3 rustup
      - uses: mamba-org/setup-micromamba@v2
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # The linters compare with an earlier commit.
      - run: chown -R root . && tools/test
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: logs
          path: build/test/*.log
