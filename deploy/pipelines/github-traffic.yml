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
  # To approve the findings of a preview, set this to their codes, such as removal=12,lost-answers. Empty it afterwards.
  ACCEPT: ""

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
          gslbctl apply -f traffic.toml --plan --accept "$ACCEPT" 2>&1 |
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
          gslbctl apply -f traffic.toml --accept "$ACCEPT" --wait --timeout 1m --reason "$GITHUB_SHA"
