# Fails a pull request that makes the service slower than its base. Written by `evaluation init github-workflow`.
name: performance
on: pull_request
permissions:
  contents: read
concurrency:
  group: performance-${{ github.ref }}
  cancel-in-progress: true
env:
  # The URL of Veil's release tarball, or its path in this repository; and its SHA-256 checksum.
  VEIL_TARBALL: @TARBALL@
  VEIL_SHA256: @SHA256@
  VEIL_SCENARIO: @SCENARIO@
jobs:
  regress:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
      # HEAD is the pull request merged into its base, and HEAD^1 is that base.
      - uses: actions/checkout@v4
        with:
          fetch-depth: 2
          submodules: recursive
      # Install here what the scenario needs to build and run the service.
      - name: Install Veil
        run: |
          : "${VEIL_TARBALL:?set this repository variable to the URL of the release tarball}"
          : "${VEIL_SHA256:?set this repository variable to the checksum of the release tarball}"
          tarball=$RUNNER_TEMP/veil.tar.gz
          case $VEIL_TARBALL in
            *://*) curl --fail --silent --show-error --location --retry 3 --output "$tarball" "$VEIL_TARBALL" ;;
            *) cp -- "$VEIL_TARBALL" "$tarball" ;;
          esac
          echo "$VEIL_SHA256  $tarball" | sha256sum --check --strict
          mkdir "$RUNNER_TEMP/veil"
          tar --extract --file "$tarball" --directory "$RUNNER_TEMP/veil" --strip-components 1
          echo "$RUNNER_TEMP/veil" >> "$GITHUB_PATH"
@namespaces       - name: Allow user namespaces, for isolated nodes
@namespaces         run: sudo sysctl --ignore --write kernel.apparmor_restrict_unprivileged_userns=0
@fuse       - name: Install FUSE, for disk faults
@fuse         run: command -v fusermount3 || { sudo apt-get update && sudo apt-get install --yes fuse3; }
      - name: Compare with the base
        run: |
          code=0
@root           # Faults on the disks and clocks of containers need root.
@root           trap 'sudo chown --recursive "$(id -u)" "$RUNNER_TEMP"' EXIT
@root           sudo --preserve-env env "PATH=$PATH" \
          evaluation regress --base 'HEAD^1' --head HEAD --output "$RUNNER_TEMP/reports" -- "$VEIL_SCENARIO" || code=$?
          # 3 is inconclusive: an annotation says so, and the pull request is not blocked.
          [ "$code" -eq 3 ] || exit "$code"
      - name: Post the summary
        if: ${{ !cancelled() }}
        run: |
          cat "$RUNNER_TEMP"/reports/regress-*/regression.md >> "$GITHUB_STEP_SUMMARY" ||
            echo "Nothing was compared. The log of this job says why." >> "$GITHUB_STEP_SUMMARY"
      - uses: actions/upload-artifact@v4
        if: ${{ !cancelled() }}
        with:
          name: performance
          path: ${{ runner.temp }}/reports
          if-no-files-found: ignore
