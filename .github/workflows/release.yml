name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  check:
    uses: ./.github/workflows/quick.yml

  pack:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    # Programs that are linked on Debian 12 need only glibc 2.34.
    container:
      image: node:26-bookworm
      options: --init
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - run: .ci/prepare
      - uses: actions/setup-dotnet@v4
        with:
          global-json-file: global.json
      - run: .ci/release pack "$GITHUB_REF_NAME"
      - uses: actions/upload-artifact@v4
        with:
          name: packages
          path: |
            artifacts/*.tar.gz
            artifacts/*.tgz
            artifacts/*.deb
            artifacts/*.nupkg
            artifacts/*.snupkg
            artifacts/*.cdx.json
            artifacts/SHA256SUMS
          if-no-files-found: error

  publish:
    needs: [check, pack]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v4
        with:
          name: packages
          path: artifacts
      - run: .ci/release publish "$GITHUB_REF_NAME"
        env:
          GH_TOKEN: ${{ github.token }}
          RELEASE_IMAGE: ${{ vars.RELEASE_IMAGE }}
          RELEASE_REGISTRY_USER: ${{ vars.RELEASE_REGISTRY_USER }}
          RELEASE_REGISTRY_PASSWORD: ${{ secrets.RELEASE_REGISTRY_PASSWORD }}
