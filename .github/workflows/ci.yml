name: CI

on:
  push:
    branches: ['**']
  pull_request:

permissions:
  contents: read

concurrency:
  # A push replaces the run of the previous one, except on main, where that would skip a turn.
  group: ci-${{ github.ref == 'refs/heads/main' && github.sha || github.ref }}
  cancel-in-progress: true

jobs:
  run:
    # The push has already started a run for a branch of this repository.
    if: github.event_name == 'push' || github.event.pull_request.head.repo.fork
    timeout-minutes: 90
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # tests build the last release, and .ci/run compares with an earlier commit
          persist-credentials: false
      - uses: actions/cache@v5
        with:
          path: ~/.cache/contained
          key: go-${{ hashFiles('.ci/rotation', '**/go.sum') }}
          restore-keys: go-
      - run: bash .ci/contained bash .ci/run
      - uses: actions/upload-artifact@v7
        if: failure()
        with:
          name: logs
          path: |
            dist/ci
            dist/features
            dist/reach
            dist/sick
            dist/applications
            dist/applications
            dist/swarm
