name: Nightly

on:
  schedule:
    - cron: '17 1 * * *'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  list:
    runs-on: ubuntu-24.04
    outputs:
      parts: ${{ steps.list.outputs.parts }}
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - id: list
        run: echo "parts=$(bash .ci/nightly list | jq -Rnc '[inputs]')" >>"$GITHUB_OUTPUT"

  part:
    needs: list
    strategy:
      fail-fast: false
      matrix:
        part: ${{ fromJSON(needs.list.outputs.parts) }}
        include:
          - {script: run, part: all, minutes: 360} # a push runs only one group
    timeout-minutes: ${{ matrix.minutes || 120 }}
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # tests build the last release, and .ci/run compares with an earlier commit
          persist-credentials: false
      - uses: actions/cache/restore@v5
        with:
          path: ~/.cache/contained
          key: go-${{ hashFiles('.ci/rotation', '**/go.sum') }}
          restore-keys: go-
      - uses: actions/cache@v5
        if: matrix.part == 'kubernetes'
        with:
          path: ~/.cache/contained/user/segue
          key: kubernetes-${{ hashFiles('test/platform/kubernetes/kube/**') }}
      - run: bash .ci/contained bash ".ci/$SCRIPT" "$PART"
        env:
          SCRIPT: ${{ matrix.script || 'nightly' }}
          PART: ${{ matrix.part }}
      - uses: actions/upload-artifact@v7
        if: failure()
        with:
          name: ${{ matrix.part }}
          path: |
            dist/ci
            dist/features
            dist/kubernetes
            dist/nightly
            dist/reach
            dist/sick
            dist/applications
            dist/applications
            dist/swarm
