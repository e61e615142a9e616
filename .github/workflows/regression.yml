# Compares a pull request with the version that it is based on.
# docs/testing/regression.md explains the comparison.
name: regression
on:
  pull_request:
  push:
    branches: [main]
permissions:
  contents: read
concurrency:
  group: regression-${{ github.ref }}
  cancel-in-progress: true
env:
  # A cached base must come from the same compiler as the head.
  RUSTUP_TOOLCHAIN: "1.100"
jobs:
  # A pull request can read the caches of its base branch, but not those of other pull requests.
  cache:
    if: github.event_name == 'push'
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN"
      - uses: actions/cache@v4
        with:
          path: |
            ~/.cargo/registry
            target
          key: regress-${{ env.RUSTUP_TOOLCHAIN }}-${{ github.sha }}
          restore-keys: regress-${{ env.RUSTUP_TOOLCHAIN }}-
      - name: Build the base of later pull requests
        run: |
          # The executables of earlier commits would pile up.
          rm -f target/regress/*/loadgen
          cargo run --release -p evaluation -- regress build HEAD

  # On a machine of its own: tests beside it would disturb what it measures.
  comparison:
    if: github.event_name == 'pull_request'
    runs-on: ubuntu-latest
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN"
      - uses: actions/cache/restore@v4
        with:
          path: |
            ~/.cargo/registry
            target
          key: regress-${{ env.RUSTUP_TOOLCHAIN }}-${{ github.event.pull_request.base.sha }}
          restore-keys: regress-${{ env.RUSTUP_TOOLCHAIN }}-
      - name: Compare with the merge base
        run: |
          base=$(git merge-base "origin/$GITHUB_BASE_REF" HEAD)
          code=0
          cargo run --release -p evaluation -- regress --base "$base" --head HEAD --junit regression.xml \
            loadgen/scenarios/regression.toml || code=$?
          # 3 is inconclusive. If that is only because of noise, the pull request is not blocked.
          [ "$code" -eq 3 ] || exit "$code"
          jq --exit-status 'all(.scenarios[]; .can_pass)' reports/regress-*/regression.json
      - name: Show the result
        if: ${{ !cancelled() }}
        run: find . -maxdepth 3 -path './reports/regress-*/regression.md' -exec cat {} + >> "$GITHUB_STEP_SUMMARY"
      - uses: actions/upload-artifact@v4
        if: ${{ !cancelled() }}
        with:
          name: comparison
          path: |
            regression.xml
            reports/regress-*/regression.md
            reports/regress-*/*/worst-pair
