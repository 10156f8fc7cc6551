# .gitlab-ci.yml: previews the traffic file on a merge request, applies it after the merge, and drains a region during a
# deployment. The runner needs gslbctl, jq and access to the API of the nodes. See docs/pipelines.md for the setup.
default:
  tags: [gslb]
  id_tokens: # lets a job prove its project and branch, so it needs no stored secret
    GSLBCTL_TOKEN:
      aud: gslb

variables:
  GSLBCTL_CONTEXT: gslb/ctl.toml
  # To approve the findings of a preview, set this to their codes, such as removal=12,lost-answers. Empty it afterwards.
  ACCEPT: ""

plan:
  stage: test
  rules:
    - if: $CI_PIPELINE_SOURCE == "merge_request_event"
  script:
    - gslbctl apply -f traffic.toml --plan --accept "$ACCEPT"

apply:
  stage: deploy
  rules:
    - if: $CI_COMMIT_BRANCH == $CI_DEFAULT_BRANCH
  environment: traffic # with "Prevent outdated deployment jobs", an old job cannot revert later merges
  resource_group: traffic
  script:
    - gslbctl apply -f traffic.toml --accept "$ACCEPT" --wait --timeout 1m --reason "$CI_COMMIT_SHA"

# If the deployment fails, the region stays drained until the one-hour drain expires.
deploy:
  stage: deploy
  rules:
    - if: $CI_COMMIT_BRANCH == $CI_DEFAULT_BRANCH
      when: manual
      allow_failure: true
  parallel:
    matrix:
      - REGION: [fra, iad]
  resource_group: deploy # one region at a time
  timeout: 1h # the ID token lasts as long
  variables:
    # Resolvers cache an answer for its TTL, and clients keep their connections open a little longer.
    WAIT_SECONDS: "90"
  script:
    # The job starts only if the region has no override, and `clear --expect` ends only its own drain.
    - gslbctl drain "$REGION" --for 1h --expect none --wait --reason "deploy $CI_COMMIT_SHA" --json > drain.json
    - sleep "$WAIT_SECONDS"
    - ./deploy.sh "$REGION"
    - gslbctl clear "$REGION" --expect "$(jq -r .revision drain.json)" --wait --reason "deployed $CI_COMMIT_SHA"
