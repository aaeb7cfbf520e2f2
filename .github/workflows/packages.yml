# Builds the native and the portable packages, installs them on each distribution, and attaches the portable ones to a tag.
# actionlint checks this file, but it has not run on GitHub yet.
name: packages

on:
  push:
    branches: [main]
    tags: ["v*"]
  workflow_dispatch:

permissions:
  contents: read

jobs:
  ubuntu:
    runs-on: ubuntu-24.04
    strategy:
      fail-fast: false
      matrix:
        release: ["24.04", "26.04"]
    container: ubuntu:${{ matrix.release }}
    timeout-minutes: 45
    env:
      DEBIAN_FRONTEND: noninteractive
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends ca-certificates git
      - uses: actions/checkout@v4
      - run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - name: Check the package names of the quickstart and of the tests
        run: deploy/install-packages --list | xargs apt-get install --simulate --no-install-recommends
      - run: deploy/package && apt-get install -y ./build/packages/skein_*.deb
      - run: skein survey test:///default

  almalinux:
    runs-on: ubuntu-24.04
    container: almalinux:9
    timeout-minutes: 45
    steps:
      - run: |
          dnf install -y autoconf automake dnf-plugins-core epel-release git libtool npm
          dnf config-manager --set-enabled crb
      - uses: actions/checkout@v4
      - uses: actions/checkout@v4
        with:
          repository: cowsql/raft
          ref: v0.22.1
          path: build/raft
      - run: sed -n '/raft/d; s/^BuildRequires. *//p' deploy/rpm/skein.spec | xargs -d '\n' dnf install -y lz4-devel
      - name: Build libraft, which EL lacks
        working-directory: build/raft
        run: autoreconf -i && ./configure --prefix=/usr --libdir=/usr/lib64 && make -j "$(nproc)" install
      - name: Build Skein
        run: |
          tar -C build -xf "$(npm pack --silent "dygraphs@$(sed -n 's/^%global dygraphs //p' deploy/rpm/skein.spec)")"
          cmake -B build -DSKEIN_TESTS=OFF -DSKEIN_DYGRAPHS="$PWD/build/package/dist/dygraph.min.js"
          cmake --build build -j "$(nproc)"
      - run: build/bin/skein survey test:///default

  portable:
    runs-on: ubuntu-24.04
    container: debian:12
    timeout-minutes: 60
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends ca-certificates git
      - uses: actions/checkout@v4
      - run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - run: deploy/package-portable
      - uses: actions/upload-artifact@v4
        with:
          name: portable
          path: build/packages/portable

  install:
    needs: portable
    runs-on: ${{ matrix.runner }}
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
        image: ["debian:13", "ubuntu:24.04", "ubuntu:26.04", "almalinux:9", "almalinux:10"]
    container: ${{ matrix.image }}
    timeout-minutes: 15
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: portable
      - name: Run the archive
        run: tar -xf skein-*-linux-"$(uname -m)".tar.gz --strip-components 1 && bin/skein survey test:///default
      - if: startsWith(matrix.image, 'almalinux')
        run: dnf install -y ./*."$(uname -m)".rpm
      - if: ${{ !startsWith(matrix.image, 'almalinux') }}
        run: apt-get update && DEBIAN_FRONTEND=noninteractive apt-get install -y ./*_"$(dpkg --print-architecture)".deb
      - run: skein survey test:///default && skein-agent --version

  release:
    if: github.ref_type == 'tag'
    needs: install
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    env:
      GH_TOKEN: ${{ github.token }}
      GH_REPO: ${{ github.repository }}
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: portable
      - run: gh release view "$GITHUB_REF_NAME" || gh release create "$GITHUB_REF_NAME" --verify-tag --notes "See docs/reference/upgrade-notes.md."
      - run: gh release upload --clobber "$GITHUB_REF_NAME" ./*
