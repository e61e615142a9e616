# Fails a pull request that makes the service worse than its base. Written by `evaluation init github-workflow`.
name: performance
on:
  pull_request:
  # This only fills the cache from which pull requests take Veil.
  push:
    branches: [main, master]
permissions:
  contents: read
  pull-requests: write
concurrency:
  group: performance-${{ github.ref }}
  cancel-in-progress: true
jobs:
  regress:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
        with:
          submodules: recursive
      # Install here what the scenario needs to build and run the service.
@namespaces       - name: Allow user namespaces, for isolated nodes
@namespaces         run: sudo sysctl --ignore --write kernel.apparmor_restrict_unprivileged_userns=0
@fuse       - name: Install FUSE, for disk faults
@fuse         run: command -v fusermount3 || { sudo apt-get update && sudo apt-get install --yes fuse3; }
      - uses: @ACTION@
        with:
          scenario: @SCENARIO@
          # The service's folders, one on each line. A change outside them is skipped.
          paths: |
            .
@root           # Faults on the disks and clocks of containers need root.
@root           sudo: true
