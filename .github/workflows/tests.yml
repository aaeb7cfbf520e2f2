# These jobs run the commands of tests/README.md. actionlint checks this file, but it has not run on GitHub yet.
name: tests

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 1 * * *"

permissions:
  contents: read

jobs:
  ctest:
    runs-on: ubuntu-24.04
    strategy:
      fail-fast: false
      matrix:
        debian: [12, 13]
    container:
      image: debian:${{ matrix.debian }}
      options: --init
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v4
      - run: deploy/install-packages --profile check
      - name: Build and test as an ordinary user
        run: |
          useradd --create-home contributor
          chown -R contributor .
          runuser -u contributor -- cmake -B build
          runuser -u contributor -- cmake --build build -j "$(nproc)"
          runuser -u contributor -- ctest --test-dir build --output-on-failure

  full:
    runs-on: ubuntu-24.04
    strategy:
      fail-fast: false
      matrix:
        # A job may take six hours, so the nightly form runs in parts.
        part: ${{ fromJSON(github.event_name == 'schedule' && '[1, 2, 3, 4, 5, 6, 7, 8]' || '[1]') }}
    container:
      image: debian:12
      options: --init --privileged # the labs create namespaces and mounts
      # The machines' overlays cannot keep their upper layers on the container's own overlay.
      volumes:
        - /var/lib/skein-machines-tests
        - /var/lib/skein-kvm-lab-tests
    timeout-minutes: 360
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends ca-certificates git
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # for the merge base and the released versions
      - run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - if: github.event_name != 'schedule'
        run: bash .ci/run
      - if: github.event_name == 'schedule'
        run: bash .ci/run --nightly --part ${{ matrix.part }}/8
      - if: always()
        uses: actions/upload-artifact@v4
        with:
          name: results-${{ matrix.part }}
          path: |
            build/results
            build/nightly
