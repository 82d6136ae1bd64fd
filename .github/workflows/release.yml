# Checked with actionlint. It has not run on GitHub.
# The secrets RELEASE_KEY and RELEASE_CERTIFICATE are the two files of `steppe-image keygen`.
name: release
on:
  push:
    tags: ["v*"]
permissions:
  contents: read

jobs:
  release:
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    environment: release
    container:
      image: debian:13
      options: --privileged --init # The build root needs mount namespaces.
    steps:
      - run: apt-get update && apt-get install -y bzip2 ca-certificates git rustup
      - uses: mamba-org/setup-micromamba@v2
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # The version comes from the tag.
      - name: Save the signing key
        env:
          KEY: ${{ secrets.RELEASE_KEY }}
          CERTIFICATE: ${{ secrets.RELEASE_CERTIFICATE }}
        run: |
          mkdir -m 700 keys
          printenv KEY >keys/release.key
          printenv CERTIFICATE >keys/release.crt
      - run: chown -R root . && tools/release -sign keys/release
      - uses: actions/upload-artifact@v4
        with:
          name: site
          path: build/site
