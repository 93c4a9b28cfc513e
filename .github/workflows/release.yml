name: Release
on:
  push: { tags: ["v*"] }
permissions: { contents: read }

jobs:
  publish:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    environment: release # whoever may publish is asked there
    permissions:
      contents: read
      id-token: write # proves to the registry which workflow made the package
    steps:
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
        with: { persist-credentials: false }
      - run: ./install
      - run: echo "$PWD/node_modules/.bin" >>"$GITHUB_PATH"
      - run: test "$GITHUB_REF_NAME" = "v$(node -p 'require("./package.json").version')"
      - run: npm run check
      - run: npm audit --include=dev # the bundled libraries are devDependencies
      - run: npm run --silent sbom >sbom.cdx.json
      - run: npm pkg set repository.type=git "repository.url=git+$GITHUB_SERVER_URL/$GITHUB_REPOSITORY.git" # for the provenance
      - run: npm pkg set "homepage=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY#readme" "bugs.url=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/issues"
      - run: npm run package -- release/out
      - run: npm run build:deb -- linux-x64 linux-arm64 # last, as it writes the sums of all files
      - run: npx --yes npm@12.2.3 publish --provenance --access public release/out/beltkit-*.tgz
      - uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        with:
          name: release
          path: |
            release/out
            sbom.cdx.json

  files:
    needs: publish
    runs-on: ubuntu-latest
    timeout-minutes: 10
    permissions: { contents: write }
    steps:
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
        with: { persist-credentials: false }
      - uses: actions/download-artifact@d3f86a106a0bac45b974a628896c90dbdf5c8093 # v4.3.0
        with: { name: release }
      - run: awk '/^## /{ part++ } part == 1 && !/^## /' CHANGELOG.md >notes.md
      - run: gh release create "$GITHUB_REF_NAME" --verify-tag --notes-file notes.md sbom.cdx.json release/out/*
        env: { GH_TOKEN: "${{ github.token }}" }
