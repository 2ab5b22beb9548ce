name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  test:
    uses: ./.github/workflows/test.yml

  build:
    strategy:
      matrix:
        # The program needs a C library at least as new as that of the system that built it.
        runner: [ubuntu-24.04, macos-15]
    runs-on: ${{ matrix.runner }}
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: 22
      - name: Check that the tag is the version
        run: grep --fixed-strings --line-regexp "version = \"${GITHUB_REF_NAME#v}\"" Cargo.toml
      - name: Build the archive and the wheel, and run the demo of each
        run: cargo xtask dist
      - name: Build the image, and run its demo
        if: runner.os == 'Linux'
        run: |
          cargo xtask image --program target/release/perjury
          podman run --rm --network none perjury demo --no-serve
          podman save --output target/dist/image.tar perjury
      - uses: actions/upload-artifact@v6
        with:
          name: ${{ runner.os }}
          path: target/dist

  publish:
    needs: [test, build]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
      packages: write
    steps:
      - uses: actions/download-artifact@v7
      - name: Publish
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          podman load --input Linux/image.tar
          podman login --username "$GITHUB_ACTOR" --password-stdin ghcr.io <<< "$GH_TOKEN"
          podman push perjury "ghcr.io/${GITHUB_REPOSITORY,,}:${GITHUB_REF_NAME#v}"
          cat Linux/SHA256SUMS macOS/SHA256SUMS > SHA256SUMS
          gh release create "$GITHUB_REF_NAME" --verify-tag --generate-notes SHA256SUMS Linux/perjury-* macOS/perjury-*
