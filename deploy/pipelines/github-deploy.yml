# .github/workflows/deploy.yml: drains a region while a new release is deployed to it.
# The runner needs gslbctl and jq. If the deployment fails, the region stays drained until the one-hour drain expires.
name: deploy

on:
  workflow_dispatch:
    inputs:
      region:
        description: The region to deploy to
        required: true

permissions:
  contents: read
  id-token: write # lets a job prove its repository and branch, so it needs no stored secret

env:
  GSLBCTL_CONTEXT: gslb/ctl.toml
  REGION: ${{ inputs.region }}
  # Resolvers cache an answer for its TTL, and clients keep their connections open a little longer.
  WAIT_SECONDS: "90"

jobs:
  deploy:
    runs-on: [self-hosted, gslb]
    environment: production
    concurrency: deploy # one region at a time
    steps:
      - uses: actions/checkout@v6
      - shell: bash
        # The job starts only if the region has no override, and `clear --expect` ends only its own drain.
        run: |
          id_token() { curl -sSf -H "Authorization: Bearer $ACTIONS_ID_TOKEN_REQUEST_TOKEN" "$ACTIONS_ID_TOKEN_REQUEST_URL&audience=gslb" | jq -r .value; }
          GSLBCTL_TOKEN=$(id_token); export GSLBCTL_TOKEN
          drain=$(gslbctl drain "$REGION" --for 1h --expect none --wait --reason "deploy $GITHUB_SHA" --json | jq -r .revision)
          sleep "$WAIT_SECONDS"
          ./deploy.sh "$REGION"
          GSLBCTL_TOKEN=$(id_token) # the first token lasts only minutes
          gslbctl clear "$REGION" --expect "$drain" --wait --reason "deployed $GITHUB_SHA"
