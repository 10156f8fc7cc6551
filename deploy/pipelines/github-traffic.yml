# .github/workflows/traffic.yml: previews the traffic file on a pull request, and applies it after the merge.
# The runner needs gslbctl and access to the API of the nodes. See docs/pipelines.md for how to set up the tokens.
name: traffic

on:
  pull_request:
  push:
    branches: [main]

permissions:
  contents: read

env:
  GSLBCTL_CONTEXT: gslb/ctl.toml
  # If a change removes names that are in use, set this to the number of removed names that the preview reports.
  REMOVED_NAMES: "0"
  # If a change is meant to break other answers that are in use, set this to --confirm-losses.
  LOSSES: ""

jobs:
  plan:
    if: github.event_name == 'pull_request'
    runs-on: [self-hosted, gslb]
    steps:
      - uses: actions/checkout@v6
      - shell: bash # enables pipefail
        env:
          GSLBCTL_TOKEN: ${{ secrets.GSLB_VIEWER_TOKEN }}
        run: |
          gslbctl apply -f traffic.toml --plan --confirm-removal "$REMOVED_NAMES" $LOSSES 2>&1 |
            sed 's/^/    /' | tee -a "$GITHUB_STEP_SUMMARY"

  apply:
    if: github.event_name == 'push'
    runs-on: [self-hosted, gslb]
    environment: production # stores the operator token; restrict this environment to the main branch
    concurrency: traffic
    steps:
      - uses: actions/checkout@v6
        with:
          ref: main # rerunning an old job must not revert later merges
      - shell: bash
        env:
          GSLBCTL_TOKEN: ${{ secrets.GSLB_OPERATOR_TOKEN }}
        run: |
          gslbctl apply -f traffic.toml --confirm-removal "$REMOVED_NAMES" $LOSSES --wait --timeout 1m --reason "$GITHUB_SHA"
