# Publishes a tarball of static executables, and the image of `evaluation`, for every tag of a version.
name: release
on:
  push:
    tags: ["v*"]
permissions:
  contents: write
  packages: write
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
  image:
    strategy:
      matrix:
        include: [{ machine: ubuntu-latest, arch: amd64 }, { machine: ubuntu-24.04-arm, arch: arm64 }]
    runs-on: ${{ matrix.machine }}
    steps:
      - uses: actions/checkout@v4
      - run: docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
        env: { TOKEN: "${{ github.token }}" }
      - run: |
          tag=ghcr.io/${GITHUB_REPOSITORY,,}:${GITHUB_REF_NAME#v}-${{ matrix.arch }}
          docker build --build-arg "VEIL_COMMIT=$GITHUB_SHA" --build-arg "VEIL_REPOSITORY=$GITHUB_REPOSITORY" --tag "$tag" .
          docker push "$tag"
  # One name for both architectures. The Kubernetes driver of this release uses it.
  manifest:
    needs: image
    runs-on: ubuntu-latest
    steps:
      - run: docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
        env: { TOKEN: "${{ github.token }}" }
      - run: |
          name=ghcr.io/${GITHUB_REPOSITORY,,} version=${GITHUB_REF_NAME#v}
          docker buildx imagetools create --tag "$name:$version" --tag "$name:latest" "$name:$version"-{amd64,arm64}
