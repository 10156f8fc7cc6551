# .github/workflows/traffic.yml: previews the traffic file on a pull request, and applies it on the merge.
# The runner has gslbctl and reaches the API of the nodes. docs/pipelines.md says how to set up the tokens.
name: traffic

on:
  pull_request:
  push:
    branches: [main]

permissions:
  contents: read

env:
  GSLBCTL_CONTEXT: gslb/ctl.toml
  # A change that removes names in use sets this to their number, which the preview tells.
  REMOVED_NAMES: "0"

jobs:
  plan:
    if: github.event_name == 'pull_request'
    runs-on: [self-hosted, gslb]
    steps:
      - uses: actions/checkout@v6
      - shell: bash # with pipefail
        env:
          GSLBCTL_TOKEN: ${{ secrets.GSLB_VIEWER_TOKEN }}
        run: |
          gslbctl apply -f traffic.toml --plan --confirm-removal "$REMOVED_NAMES" 2>&1 |
            sed 's/^/    /' | tee -a "$GITHUB_STEP_SUMMARY"

  apply:
    if: github.event_name == 'push'
    runs-on: [self-hosted, gslb]
    environment: production # holds the operator's token; allow the branch main only
    concurrency: traffic
    steps:
      - uses: actions/checkout@v6
        with:
          ref: main # an old run that is started again must not take later merges back
      - shell: bash
        env:
          GSLBCTL_TOKEN: ${{ secrets.GSLB_OPERATOR_TOKEN }}
        run: |
          gslbctl apply -f traffic.toml --confirm-removal "$REMOVED_NAMES" --wait --timeout 1m --reason "$GITHUB_SHA"
