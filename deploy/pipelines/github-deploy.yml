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
        env:
          GSLBCTL_TOKEN: ${{ secrets.GSLB_OPERATOR_TOKEN }}
        # The job starts only if the region has no override, and `clear --expect` ends only its own drain.
        run: |
          drain=$(gslbctl drain "$REGION" --for 1h --expect none --wait --reason "deploy $GITHUB_SHA" --json | jq -r .revision)
          sleep "$WAIT_SECONDS"
          ./deploy.sh "$REGION"
          gslbctl clear "$REGION" --expect "$drain" --wait --reason "deployed $GITHUB_SHA"
