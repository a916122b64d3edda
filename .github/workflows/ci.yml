# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# Runs .ci/run. For a tag vVERSION, it then publishes the folder of `./dev release` and the image.
# This file has not run on GitHub.
name: CI

on:
  push:
    branches: [main]
    tags: ["v*"]
  pull_request:

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    container:
      image: debian:bookworm
      options: --init
    steps:
      # Without Git, the checkout is an archive without the history that the checks read.
      - run: apt-get update && apt-get install -y --no-install-recommends bzip2 ca-certificates curl git libc6-dev zstd
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/cache@v6
        with:
          path: |
            ~/.cache/ccache
            ~/.cache/almanac-lint
          key: build-${{ github.sha }}
          restore-keys: build-
      - uses: mamba-org/setup-micromamba@v3
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
      - run: scripts/toolchain /opt/toolchain && echo /opt/toolchain/bin >>"$GITHUB_PATH"
      - uses: dtolnay/rust-toolchain@master
        with:
          toolchain: "1.100"
          components: clippy
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - run: .ci/run
      - if: github.ref_type == 'tag'
        run: ./dev release
      - if: github.ref_type == 'tag'
        uses: actions/upload-artifact@v7
        with:
          name: release
          path: build/dist/
          if-no-files-found: error

  publish:
    if: github.ref_type == 'tag'
    needs: test
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write
      packages: write
    env:
      GH_TOKEN: ${{ github.token }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          name: release
          path: dist
      - name: Check that the tag names the version of the packages
        working-directory: dist
        run: sha256sum --check SHA256SUMS && ls "almanac-meta_${GITHUB_REF_NAME#v}_"*.deb
      - name: Publish the image
        run: |
          image="ghcr.io/${GITHUB_REPOSITORY_OWNER,,}/almanac-meta:${GITHUB_REF_NAME#v}"
          docker build --file packaging/Containerfile --build-context packages=dist --tag "$image" .
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          docker push "$image"
      - name: Publish the files
        # A release has no folders, so each folder of static/ becomes an archive.
        run: |
          for folder in amd64 arm64 sources; do tar -C dist -cf "dist/static-$folder.tar" "static/$folder"; done
          rm -r dist/static
          gh release create "$GITHUB_REF_NAME" dist/* --verify-tag --notes "CHANGELOG.md lists the changes."
