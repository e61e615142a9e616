# Publishes a tarball of static executables for every tag of a version.
name: release
on:
  push:
    tags: ["v*"]
permissions:
  contents: write
jobs:
  tarball:
    strategy:
      matrix:
        machine: [ubuntu-latest, ubuntu-24.04-arm]
    runs-on: ${{ matrix.machine }}
    steps:
      - uses: actions/checkout@v4
      - run: .ci/release
        # `init github-workflow` names the action of this repository.
        env: { VEIL_REPOSITORY: "${{ github.repository }}" }
      - run: gh release create "$GITHUB_REF_NAME" --generate-notes || gh release view "$GITHUB_REF_NAME"
        env: { GH_TOKEN: "${{ github.token }}" }
      - run: gh release upload "$GITHUB_REF_NAME" target/package/*.tar.gz target/package/*.tar.gz.sha256
        env: { GH_TOKEN: "${{ github.token }}" }
