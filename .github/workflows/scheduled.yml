name: Scheduled
on:
  schedule: [{ cron: "23 2 * * 3,6" }] # twice a week: GitHub drops a cache that is unused for seven days
  workflow_dispatch:
    inputs:
      seed: { description: "Seed of the robustness tests (default: the number of this run)", type: string }
      minutes: { description: "Minutes of robustness tests, up to 300", type: string, default: "120" }
permissions: { contents: read }
concurrency: scheduled # each run continues the last one's table of pairs
defaults:
  run: { shell: bash } # with pipefail

jobs:
  parts:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    outputs: { parts: "${{ steps.list.outputs.parts }}" }
    steps:
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
        with: { persist-credentials: false }
      - run: ./install
      - id: list
        run: |
          parts=$(npm run --silent test:long -- --list | sed 's/.*/"&"/' | paste -sd, -)
          echo "parts=[$parts]" >>"$GITHUB_OUTPUT"

  long:
    needs: parts
    runs-on: ubuntu-24.04
    timeout-minutes: 350 # GitHub ends a job after six hours
    strategy:
      fail-fast: false
      max-parallel: 10 # leaves runners for pull requests
      matrix: { part: "${{ fromJSON(needs.parts.outputs.parts) }}" }
    steps:
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
        with: { persist-credentials: false }
      - run: .ci/prepare-runner
      - run: .ci/as-root npm run test:long -- "$PART"
        env: { PART: "${{ matrix.part }}" }

  robustness:
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
        with: { persist-credentials: false }
      - run: .ci/prepare-runner
        timeout-minutes: 20
      - id: pairs
        uses: actions/cache/restore@0057852bfaa89a56745cba8c7296529d2fc39830 # v4.3.0
        with:
          path: .robustness/pairs.json
          key: robustness-pairs-${{ github.run_id }}-${{ github.run_attempt }} # a cache cannot be overwritten
          restore-keys: robustness-pairs-
      - run: .ci/as-root npm run test:robustness -- --seed "$SEED" --minutes "$MINUTES"
        timeout-minutes: 330 # before the job's, so that a run that hangs still uploads its history
        env:
          SEED: ${{ inputs.seed || github.run_number }}
          MINUTES: ${{ inputs.minutes || 120 }}
      - if: failure()
        uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        with:
          name: histories-${{ github.run_attempt }}
          path: .robustness/histories/
          include-hidden-files: true
      - if: ${{ !cancelled() && hashFiles('.robustness/pairs.json') != '' }}
        uses: actions/cache/save@0057852bfaa89a56745cba8c7296529d2fc39830 # v4.3.0
        with:
          path: .robustness/pairs.json
          key: ${{ steps.pairs.outputs.cache-primary-key }}

  audit:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
        with: { persist-credentials: false }
      - run: npm audit --include=dev # the bundled libraries are devDependencies
