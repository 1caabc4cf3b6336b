name: Release
on:
  push:
    tags: ["v*"]
permissions:
  contents: write
jobs:
  dist:
    runs-on: ubuntu-latest
    timeout-minutes: 180
    # The images take their shell and certificates from Debian's packages, and `dist` starts a Docker engine of its own.
    container:
      image: rust:bookworm
      options: --privileged --volume /tmp
    steps:
      - uses: actions/checkout@v4
      - uses: azure/setup-helm@v4
      - uses: actions/setup-python@v5
        with:
          python-version-file: .python-version
      - uses: actions/setup-node@v4
        with:
          node-version: 26
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: apt-get update && apt-get install --yes docker.io docker-compose gh iproute2 gcc-aarch64-linux-gnu libc6-dev-arm64-cross
      - run: rustup target add aarch64-unknown-linux-gnu
      - run: cargo xtask dist
      - run: gh release create "$GITHUB_REF_NAME" --draft --notes "See CHANGELOG.md." target/dist/*
        env:
          GH_TOKEN: ${{ github.token }}
