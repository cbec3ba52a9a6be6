name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  playground:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v6
      - uses: mamba-org/setup-micromamba@v3
      - run: .ci/playground
      - uses: actions/upload-artifact@v7
        with:
          name: playground
          path: target/playground/playground.html
          if-no-files-found: error

  archive:
    needs: playground
    strategy:
      matrix:
        os: [ubuntu-24.04, ubuntu-24.04-arm, macos-15]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v6
      - name: Check that the tag names the version in Cargo.toml
        run: grep -qxF "version = \"${GITHUB_REF_NAME#v}\"" Cargo.toml
      # The LGPL requires the source of the glibc in a static binary to be published with it. The update comes first,
      # because the package mirror may no longer have the source of the version in the runner's image.
      - name: Download the source of glibc
        if: runner.os == 'Linux'
        run: |
          sudo apt-get update
          sudo apt-get install --yes libc6-dev
          mkdir -p target/dist-archive
          cd target/dist-archive
          apt-get download "glibc-source=$(dpkg-query --show --showformat='${Version}' libc6-dev)"
      # .ci/release tests the binary in a chroot, with a user namespace, which Ubuntu 24.04 restricts by default.
      - name: Allow user namespaces
        if: runner.os == 'Linux'
        run: sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
      - uses: actions/download-artifact@v8
        with:
          name: playground
          path: target
      - run: .ci/release
        env:
          ROLLPROOF_PLAYGROUND: target/playground.html
      - name: Check the container image
        if: runner.os == 'Linux'
        run: |
          docker build --tag rollproof target/dist-archive
          docker run --rm rollproof sh -c 'rollproof run book-ch18 --seed 1'
      - uses: actions/upload-artifact@v7
        with:
          name: archive-${{ matrix.os }}
          path: target/dist-archive/
          if-no-files-found: error

  draft:
    needs: archive
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      # All artifacts, so playground.html is also a file of the release.
      - uses: actions/download-artifact@v8
        with:
          path: archives
          merge-multiple: true
      - name: Write the krew manifest
        run: |
          homepage=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY
          .ci/krew archives "$homepage" "$homepage/releases/download/$GITHUB_REF_NAME"
      - run: gh release create "$GITHUB_REF_NAME" archives/* --draft --verify-tag --generate-notes
        env:
          GH_REPO: ${{ github.repository }}
          GH_TOKEN: ${{ github.token }}
