name: CI
on:
  push: { branches: [main] }
  pull_request:
permissions: { contents: read }

jobs:
  check:
    runs-on: ubuntu-24.04
    timeout-minutes: 40
    steps:
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
        with: { persist-credentials: false }
      - run: ./install
      - run: .ci/as-root .ci/run # skips the tests that need the clouds' API descriptions, and names them
      - run: npm audit --include=dev # the bundled libraries are devDependencies
      - run: PATH="$PWD/node_modules/.bin:$PATH" npm run docs:site
      - uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        with: { name: site, path: release/site }
