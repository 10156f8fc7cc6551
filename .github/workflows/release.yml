name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  # Debian 12 has the oldest C library that the packages support.
  packages:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    container: rust:1.100-bookworm
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - name: Let root use the checkout, which belongs to the runner's user
        run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - name: Check that the tag matches the version
        run: |
          version="$(cargo pkgid --locked --package gslb-node | sed 's/.*[#@]//')"
          if [ "$GITHUB_REF_NAME" != "v$version" ]; then
            echo "the tag is $GITHUB_REF_NAME, but Cargo.toml has version $version" >&2
            exit 1
          fi
      - name: Install debhelper and mdBook
        env:
          DEBIAN_FRONTEND: noninteractive
        run: |
          apt-get update
          apt-get install -y --no-install-recommends build-essential debhelper
          cargo install --locked mdbook@0.5.2
      - run: cargo dist
      - name: Collect the packages, and the licences for the static binary and the image
        run: |
          mkdir release
          mv target/dist/*.deb target/dist/*.tar.gz release/
          tar -tf release/*.tar.gz --wildcards '*/share/doc/gslb/html/index.html'
          tar -xOf release/*.tar.gz --wildcards '*/share/doc/gslb/copyright' > release/copyright.txt
      - uses: actions/upload-artifact@v6
        with:
          name: packages
          path: release/
          if-no-files-found: error

  # The binary in the image is linked statically, so one build gives both files.
  image:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - name: Build the image, and copy its binary
        shell: bash # sets pipefail
        run: |
          version="${GITHUB_REF_NAME#v}"
          platform="$(uname -m)-linux"
          binary="release/gslb-node-$version-$platform-static"
          mkdir release
          docker build -f deploy/containers/Dockerfile --build-arg GSLB_COMMIT="$GITHUB_SHA" -t "gslb:$version" .
          docker run --rm "gslb:$version" --version
          docker save "gslb:$version" | gzip > "release/gslb-image-$version-$platform.tar.gz"
          docker cp "$(docker create "gslb:$version"):/usr/bin/gslb-node" "$binary"
          strip "$binary"
          "$binary" --version
      - uses: actions/upload-artifact@v6
        with:
          name: image
          path: release/
          if-no-files-found: error

  # Only this job may write to the repository, and it runs no code of the project or its dependencies.
  draft:
    needs: [packages, image]
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v7
        with:
          path: release
          merge-multiple: true
      - name: Create a draft release with the files and their checksums
        working-directory: release
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          sha256sum -- * > ../SHA256SUMS
          gh release create "$GITHUB_REF_NAME" --draft --verify-tag --title "gslb ${GITHUB_REF_NAME#v}" \
            --notes "See CHANGELOG.md, and read its upgrade notes first." ./* ../SHA256SUMS
