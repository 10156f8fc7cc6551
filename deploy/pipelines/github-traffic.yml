# .github/workflows/traffic.yml: previews the traffic file on a pull request, and applies it after the merge.
# The runner needs gslbctl, jq and access to the API of the nodes. See docs/pipelines.md for the setup.
name: traffic

on:
  pull_request:
  push:
    branches: [main]

permissions:
  contents: read
  id-token: write # lets a job prove its repository and branch, so it needs no stored secret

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
        run: |
          id_token() { curl -sSf -H "Authorization: Bearer $ACTIONS_ID_TOKEN_REQUEST_TOKEN" "$ACTIONS_ID_TOKEN_REQUEST_URL&audience=gslb" | jq -r .value; }
          GSLBCTL_TOKEN=$(id_token) gslbctl apply -f traffic.toml --plan --accept "$ACCEPT" 2>&1 |
            sed 's/^/    /' | tee -a "$GITHUB_STEP_SUMMARY"

  apply:
    if: github.event_name == 'push'
    runs-on: [self-hosted, gslb]
    environment: production # the operator rule names it; restrict this environment to the main branch
    concurrency: traffic
    steps:
      - uses: actions/checkout@v6
        with:
          ref: main # rerunning an old job must not revert later merges
      - shell: bash
        run: |
          id_token() { curl -sSf -H "Authorization: Bearer $ACTIONS_ID_TOKEN_REQUEST_TOKEN" "$ACTIONS_ID_TOKEN_REQUEST_URL&audience=gslb" | jq -r .value; }
          GSLBCTL_TOKEN=$(id_token) gslbctl apply -f traffic.toml --accept "$ACCEPT" --wait --timeout 1m --reason "$GITHUB_SHA"
