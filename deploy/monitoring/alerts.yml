# Prometheus alerting rules. Each `runbook` annotation names the relevant page of the manual (docs/). The rules separate
# clusters by job and by the `cluster` label of their targets (see prometheus.yml), so that a healthy cluster cannot
# hide a failing cluster.
#
# Without `honor_labels`, a target's own `region` or `node` label renames that of a metric to `exported_region` or
# `exported_node`. The rules that page restore these two labels with `label_replace`.
groups:
  - name: gslb
    rules:
      - record: instance_node:gslb_node_info
        expr: 'group by (job, cluster, instance, node) (label_replace(gslb_node_info, "node", "$1", "exported_node", "(.+)"))'
      - record: node:gslb_node_drained
        expr: 'group by (job, cluster, node, api) (label_replace(gslb_node_drained, "node", "$1", "exported_node", "(.+)"))'
      # The drained nodes, according to the nodes that have a quorum. A node that is down exports nothing, so its
      # `instance` is found as its API address, as its name, or from its own metrics of the last week.
      - record: instance:gslb_node_drained
        expr: >-
          group by (job, cluster, instance) (
            label_replace(node:gslb_node_drained, "instance", "$1", "api", "(.+)")
          ) or group by (job, cluster, instance) (
            label_replace(node:gslb_node_drained, "instance", "$1", "node", "(.+)")
          ) or group by (job, cluster, instance) (
            last_over_time(instance_node:gslb_node_info[7d]) and on (job, cluster, node) node:gslb_node_drained
          )
      - alert: GslbEmergencyChange
        expr: "max by (job, cluster) (gslb_emergency_changes{state=\"active\"}) > 0"
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} emergency changes are in effect, so the nodes may differ"
          description: "These changes were made without a quorum, and only the nodes that received them serve them. `gslbctl emergency list` shows when they expire."
          runbook: docs/emergency-changes.md
      - alert: GslbEmergencyChangeDropped
        expr: "max by (job, cluster) (gslb_emergency_changes{state=~\"conflicting|dropped\"}) > 0"
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} emergency changes were dropped because of a conflict"
          description: "The nodes no longer serve these changes. Check `gslbctl emergency list`, repeat the changes that are still needed, and run `gslbctl emergency acknowledge`."
          runbook: docs/emergency-changes.md
      - alert: GslbEveryRegionDown
        expr: "max by (job, cluster, pool) (gslb_all_down_names unless on (job, cluster, instance) instance:gslb_node_drained) > 0"
        labels:
          severity: critical
        annotations:
          summary: "Every region of pool {{ $labels.pool }} is down"
          description: "Clients get the answer configured by `all_down`. Check the endpoints and any dependencies that all regions share."
          runbook: docs/runbooks/everything-down.md
      - alert: GslbLeaderUnclear
        # The nodes have already waited for the pool's detection time, so a switchover has no series.
        expr: "max by (job, cluster, pool, leaders) (gslb_pool_leader_unclear unless on (job, cluster, instance) (gslb_stale == 1)) > 0"
        labels:
          severity: critical
        annotations:
          summary: "Pool {{ $labels.pool }} has {{ if eq $labels.leaders \"none\" }}no leader{{ else }}several leaders{{ end }}"
          description: "Exactly one server must pass the check. `gslbctl health --pool {{ $labels.pool }}` shows the result of each server."
          runbook: docs/runbooks/no-leader.md
      - alert: GslbUnconfirmedLosses
        expr: "max by (job, cluster, revision) (gslb_unconfirmed_losses) > 0"
        labels:
          severity: critical
        annotations:
          summary: "{{ if $labels.revision }}Apply {{ $labels.revision }}{{ else }}A change of dynamic records{{ end }} broke {{ $value }} answers in use without confirmation"
          description: "`gslbctl status` names the most queried answer. {{ if $labels.revision }}To go back: `gslbctl undo {{ $labels.revision }}`.{{ else }}Restore the target of its CNAME.{{ end }} The alert ends when the answers are back, or after 15 minutes."
          runbook: docs/runbooks/bad-apply.md
      - alert: GslbClientsGetFailing
        expr: "sum by (job, cluster, instance) (gslb_clients_ratio{get=~\"failing|nothing\"}) > 0.01 unless on (job, cluster, instance) instance:gslb_node_drained"
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $value | humanizePercentage }} of clients get failing endpoints or no address"
          description: "Based on the answers of node {{ $labels.instance }}. `gslbctl status` shows the affected names and the reason."
          runbook: docs/incidents.md
      - alert: GslbNameFailsRequests
        # The harm lasts for 30 s after the last error, so the alert must wait longer than that. To exempt a noisy name
        # or app, add name!="beta.example.com" or app!="batch" beside the cause. To raise its threshold instead, also
        # copy the rule with app="batch" and another number in the place of 0.05.
        expr: "max by (job, cluster, name, app) (gslb_name_harmed_ratio{cause=\"failing_requests\"} > 0.05 unless on (job, cluster, instance) (gslb_stale == 1))"
        for: 45s
        labels:
          severity: critical
        annotations:
          summary: "{{ $value | humanizePercentage }} of the requests for {{ $labels.name }} fail"
          description: "The load balancers count server errors. Look for a bad release, an overload, or a dependency that the regions share. `gslbctl status` shows the regions."
          runbook: docs/runbooks/slow-region.md
      - alert: GslbQueriesGetServfail
        expr: "sum by (job, cluster, zone) (gslb_dns_failed_queries) > 0"
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "Queries for zone {{ $labels.zone }} get SERVFAIL"
          description: "{{ $value | humanize }} queries failed in the last 2 minutes. `gslbctl status` shows the reason, and `gslbctl names` the affected names."
          runbook: docs/incidents.md
      - alert: GslbRegionDown
        # Ignore stale nodes, because a node that is cut off from the cluster reports outdated health.
        expr: >-
          min by (job, cluster, pool, region) (label_replace(
            gslb_region_up unless ignoring (endpoints) gslb_region_maintenance
            unless on (job, cluster, instance) (gslb_stale == 1),
            "region", "$1", "exported_region", "(.+)"
          )) == 0 or max by (job, cluster, pool, region) (label_replace(
            gslb_endpoint_up unless ignoring (endpoints, endpoint, exported_endpoint) gslb_region_maintenance
            unless on (job, cluster, instance) (gslb_stale == 1),
            "region", "$1", "exported_region", "(.+)"
          )) == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "Pool {{ $labels.pool }} has lost region {{ $labels.region }}"
          description: "Too few of the pool's endpoints in this region pass their health checks. The region's clients are sent to other regions."
          runbook: docs/runbooks/region-down.md
      - alert: GslbDrainedRegionDown
        expr: >-
          min by (job, cluster, pool, region) (label_replace(
            gslb_region_up and ignoring (endpoints) gslb_region_maintenance
            unless on (job, cluster, instance) (gslb_stale == 1),
            "region", "$1", "exported_region", "(.+)"
          )) == 0 or max by (job, cluster, pool, region) (label_replace(
            gslb_endpoint_up and ignoring (endpoints, endpoint, exported_endpoint) gslb_region_maintenance
            unless on (job, cluster, instance) (gslb_stale == 1),
            "region", "$1", "exported_region", "(.+)"
          )) == 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "Pool {{ $labels.pool }} is down in the drained region {{ $labels.region }}"
          description: "The failure is planned. `GslbRegionDown` fires if the region is still down when the drain ends. `gslbctl overrides` shows when it expires."
          runbook: docs/runbooks/site-maintenance.md
      - alert: GslbRegionFlapping
        # The nodes have already counted several failures, each of which may be too short for GslbRegionDown.
        expr: >-
          max by (job, cluster, pool, region) (label_replace(
            gslb_region_flapping unless ignoring (endpoints) gslb_region_maintenance{endpoints="all"}
            unless on (job, cluster, instance) (gslb_stale == 1),
            "region", "$1", "exported_region", "(.+)"
          )) == 1
        labels:
          severity: critical
        annotations:
          summary: "Region {{ $labels.region }} of pool {{ $labels.pool }} keeps failing and recovering"
          description: "Each failure costs requests until the clients have moved. `gslbctl events --since 1h` lists the failures, and `gslbctl status` has the next step."
          runbook: docs/runbooks/region-down.md
      - alert: GslbRequestsFail
        # The clients that stay in this region have got errors for 30 s. GslbNameFailsRequests covers the
        # errors that clients cannot escape.
        expr: >-
          min by (job, cluster, pool, region) (label_replace(
            gslb_pool_kept_ratio{cause="errors"} and ignoring (cause) gslb_pool_failing_requests_ratio
            unless on (job, cluster, instance) (gslb_stale == 1),
            "region", "$1", "exported_region", "(.+)"
          )) < 1
        for: 90s
        labels:
          severity: critical
        annotations:
          summary: "Pool {{ $labels.pool }} fails requests in region {{ $labels.region }}, which keeps {{ $value | humanizePercentage }} of its movable traffic"
          description: "The clients that stay may still get errors. Look for a bad release or an overload."
          runbook: docs/runbooks/slow-region.md
      - alert: GslbRequestsAbandoned
        # Long polling looks like hanging requests, so compare with the level that 90 % of the past day stayed below.
        expr: "max by (job, cluster, region) (gslb_region_abandoned_ratio unless on (job, cluster, instance) (gslb_stale == 1)) > 0.05 + max by (job, cluster, region) (quantile_over_time(0.9, gslb_region_abandoned_ratio[1d] offset 15m))"
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Clients abandon {{ $value | humanizePercentage }} of their requests in region {{ $labels.region }}, which is more than in the past day"
          description: "The clients give up before any response arrives. Look for hanging servers or a slow dependency. No traffic moves for this reason."
          runbook: docs/runbooks/slow-region.md
      - alert: GslbRegionDegraded
        expr: "count by (job, cluster, pool, region) (gslb_endpoint_degraded{cause!=\"cooldown\"} unless on (job, cluster, instance) (gslb_stale == 1)) > 0"
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Pool {{ $labels.pool }} has slow or partly failing endpoints in region {{ $labels.region }}"
          description: "Clients get healthy endpoints where possible. `gslbctl health --state degraded` shows the reason."
          runbook: docs/runbooks/slow-region.md
      - alert: GslbPathBroken
        expr: "max by (job, cluster, pool, region, continent) (gslb_path_broken unless on (job, cluster, instance) (gslb_stale == 1)) > 0"
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "Region {{ $labels.region }} of pool {{ $labels.pool }} is unreachable from {{ $labels.continent }}"
          description: "The clients of that continent get other regions where possible. Check the network between the sites."
          runbook: docs/degradation-rules.md
      - alert: GslbMoveUndone
        expr: >-
          max by (job, cluster, pool, region) (label_replace(
            gslb_move_undone unless on (job, cluster, instance) (gslb_stale == 1),
            "region", "$1", "exported_region", "(.+)"
          )) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The clients of pool {{ $labels.pool }} are back in the slow region {{ $labels.region }}"
          description: "The next region became worse when it got these clients. Add capacity, or move only some of them."
          runbook: docs/runbooks/slow-region.md
      - alert: GslbNoQuorum
        expr: "min by (job, cluster) (gslb_raft_quorum_age_seconds) > 15 or max by (job, cluster) (gslb_raft_leader_known) == 0"
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "The cluster has no quorum"
          description: "The nodes still answer DNS queries, but cannot commit changes or new health results. Start the missing voters, or take over with the remaining members. To move traffic meanwhile, use `gslbctl drain --emergency`."
          runbook: docs/runbooks/lost-quorum.md
      - alert: GslbClusterSplit
        expr: "max by (job, cluster) (gslb_cluster_split) == 1"
        labels:
          severity: critical
        annotations:
          summary: "The cluster is split into sides that may give different answers"
          description: "Nodes returned after a takeover and cannot rejoin by themselves, or nodes were restored from old copies. An admin must choose the side that stays: `gslbctl cluster choose NODE --plan`."
          runbook: docs/two-sites.md
      - alert: GslbNodesLost
        expr: "max by (job, cluster) (gslb_nodes_lost) > 0"
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} nodes have not rejoined since a takeover"
          description: "The cluster has fewer voters, and DNSSEC key rollovers are paused. Start the lost nodes, or remove them with `gslbctl node remove`."
          runbook: docs/two-sites.md
      - alert: GslbNodeDown
        # A drain does not end this alert, so a node that failed before its drain still pages. In a job with another
        # name, a node is recognized by its metrics of the last week.
        expr: >-
          (up{job="gslb"} or up and on (job, cluster, instance) last_over_time(gslb_build[7d])) == 0
          unless on (job, cluster, instance) (
            instance:gslb_node_drained
            unless on (job, cluster, instance) ALERTS{alertname="GslbNodeDown",alertstate="firing"}
          )
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "Node {{ $labels.instance }} is down"
          description: "Prometheus cannot scrape the node. Resolvers use the other nodes."
          runbook: docs/incidents.md
      - alert: GslbAnswersOutdated
        expr: "gslb_stale == 1 unless on (job, cluster, instance) (instance:gslb_node_drained unless on (job, cluster, instance) ALERTS{alertname=\"GslbAnswersOutdated\",alertstate=\"firing\"})"
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "Node {{ $labels.instance }} gives outdated answers"
          description: "The node has been cut off from the cluster for longer than `stale_after`."
          runbook: docs/runbooks/lost-quorum.md
      - alert: GslbNodeStopped
        expr: "gslb_raft_halted == 1 unless on (job, cluster, instance) (instance:gslb_node_drained unless on (job, cluster, instance) ALERTS{alertname=\"GslbNodeStopped\",alertstate=\"firing\"})"
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "Node {{ $labels.instance }} stores no updates"
          description: "The node still answers DNS queries. `gslbctl status` shows why Raft has stopped."
          runbook: docs/incidents.md
      - alert: GslbDrainedNodeDown
        expr: "instance:gslb_node_drained and on (job, cluster, instance) (up == 0 or gslb_stale == 1 or gslb_raft_halted == 1)"
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "The drained node {{ $labels.instance }} is down or cut off"
          description: "The other nodes have a quorum. After the work, start the node and run `gslbctl node clear`."
          runbook: docs/runbooks/site-maintenance.md
      - alert: GslbChangeNotServed
        expr: "gslb_revision_applied > gslb_revision_served"
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "Node {{ $labels.instance }} does not serve the latest change"
          description: "The node has received the change, but still answers from an older revision."
          runbook: docs/incidents.md
      - alert: GslbRegionNearCapacity
        expr: "sum by (job, cluster, region) (rate(gslb_dns_steered_total[5m])) / max by (job, cluster, region) (gslb_region_capacity_answers) > 0.9"
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Region {{ $labels.region }} uses {{ $value | humanizePercentage }} of its capacity"
          description: "Move traffic away before the region is full: `gslbctl set-weight {{ $labels.region }} 70% --plan`."
          runbook: docs/capacity.md
      - alert: GslbLoadShedding
        expr: "min by (job, cluster, region) (gslb_region_kept_ratio) < 1"
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "Region {{ $labels.region }} is shedding part of its traffic"
          description: "The region's full traffic would exceed its capacity, or its load balancers exceed their limits."
          runbook: docs/capacity.md
      - alert: GslbCannotLoseRegion
        expr: "min by (job, cluster, region, cause) (gslb_region_loss_safe_seconds) < 86400"
        for: 15m
        labels:
          severity: info
        annotations:
          summary: "Losing region {{ $labels.region }} would {{ if eq $labels.cause \"overload\" }}leave another region overloaded{{ else }}leave clients without a healthy endpoint{{ end }}"
          description: "This applies {{ if eq $value 0.0 }}now{{ else }}in {{ $value | humanizeDuration }}{{ end }}. `gslbctl region-loss {{ $labels.region }}` shows the details."
          runbook: docs/region-loss.md
      - alert: GslbHealthFrozen
        expr: "max by (job, cluster, pool) (gslb_health_frozen) == 1"
        labels:
          severity: critical
        annotations:
          summary: "The health of pool {{ $labels.pool }} is frozen"
          description: "Too many endpoints failed at once. Check whether they are really down, then accept the results."
          runbook: docs/runbooks/everything-down.md
      - alert: GslbNameHarmed
        # This alert pages for bad answers for which no other alert does, however few clients the name has. It must come
        # after those alerts, and wait longer.
        expr: >-
          max by (job, cluster, name, app) (
            gslb_name_harmed_ratio{cause!="failing_requests"} > 0
            unless on (job, cluster, instance) (gslb_stale == 1)
            unless on (job, cluster, instance) instance:gslb_node_drained
            unless on (job, cluster, instance) ALERTS{alertname="GslbClientsGetFailing",alertstate="firing"}
            unless (
              gslb_name_harmed_ratio{cause="servfail"}
              and on (job, cluster) ALERTS{alertname="GslbQueriesGetServfail",alertstate="firing"}
            )
            unless on (job, cluster, name) (
              gslb_name_harmed_by_pool and on (job, cluster, pool)
              ALERTS{alertname=~"GslbEveryRegionDown|GslbRegionDown|GslbLeaderUnclear|GslbHealthFrozen",alertstate="firing"}
            )
          )
        for: 90s
        labels:
          severity: critical
        annotations:
          summary: "{{ $value | humanizePercentage }} of the clients of {{ $labels.name }} get no working endpoint"
          description: "The clients get failing endpoints, the fallback, or no address. `gslbctl status` shows the reason and the next step."
          runbook: docs/incidents.md
      - alert: GslbIpv6Lost
        # The loss of IPv4 harms clients, so GslbNameHarmed pages for it.
        expr: "max by (job, cluster, name, app) (gslb_name_family_lost{family=\"ipv6\"} unless on (job, cluster, instance) (gslb_stale == 1)) > 0"
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.name }} returns no working IPv6 address"
          description: "Clients can use only IPv4. `gslbctl status` shows the reason."
          runbook: docs/incidents.md
      - alert: GslbAnswersLost
        expr: "rate(gslb_dns_receive_drops_total[5m]) > 1"
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Node {{ $labels.instance }} is dropping queries"
          description: "The node receives more queries than its threads can answer. Add cores or nodes."
          runbook: docs/requirements.md
      - alert: GslbAnswersCut
        expr: "rate(gslb_dns_rate_limited_total[5m]) > 1"
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The rate limit of node {{ $labels.instance }} truncates or drops {{ $value | humanize }} answers per second"
          description: "`gslbctl status` lists the limited networks. Raise `rate_limit` if they are legitimate resolvers."
          runbook: docs/incidents.md
      - alert: GslbQueryFailed
        # A node that has just started may have counted a panic before its first scrape.
        expr: "increase(gslb_dns_panics_total[10m]) > 0 or (gslb_dns_panics_total > 0 unless gslb_dns_panics_total offset 10m)"
        labels:
          severity: warning
        annotations:
          summary: "Node {{ $labels.instance }} failed to handle a query"
          description: "This is a bug: please report it with the log."
          runbook: docs/incidents.md
      - alert: GslbDiskFillsUp
        expr: "gslb_data_space_level > 0"
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "The disk of node {{ $labels.instance }} is filling up"
          description: "From level 1, the node gives up leadership if it can. At level 3, it stops receiving updates."
          runbook: docs/backup-and-upgrade.md
      - alert: GslbDiskSlow
        expr: "gslb_log_slow == 1"
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The disk of node {{ $labels.instance }} is slow"
          description: "Changes are delayed, and the node may lose leadership."
          runbook: docs/incidents.md
      - alert: GslbBackupFailed
        expr: "gslb_backup_failed == 1"
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The last scheduled backup of node {{ $labels.instance }} failed"
          description: "`gslbctl status` shows the reason. Check the directory under `[backup]` in `node.toml`."
          runbook: docs/backup-and-upgrade.md
      - alert: GslbCertificateExpires
        expr: "min by (job, cluster, instance, of) (gslb_certificate_left_seconds) < 14 * 86400"
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "A certificate of node {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          description: "`gslbctl status` has the command that renews it. If the alert has the label of=dns, replace the files configured in [dns.tls]."
          runbook: docs/certificates.md
      - alert: GslbRenewalDue
        expr: 'max by (job, cluster, kind, name) (gslb_expiry_left_seconds{kind!="dns"}) < 14 * 86400'
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "A credential ({{ $labels.kind }} {{ $labels.name }}) expires in {{ $value | humanizeDuration }}"
          description: "Nothing renews it automatically. `gslbctl status` has the command."
          runbook: docs/certificates.md
      - alert: GslbSignaturesEnd
        expr: "min by (job, cluster, instance) (gslb_dnssec_signatures_left_seconds) < 7 * 86400"
        for: 10m
        labels:
          severity: critical
        annotations:
          summary: "The DNSSEC signatures of node {{ $labels.instance }} expire in {{ $value | humanizeDuration }}"
          description: "Validating resolvers will then reject the node's answers. Signatures are normally renewed every 3 days. Check the node's log and clock. At 0 s, the node may lack the cluster key: see `gslbctl status`."
          runbook: docs/dnssec.md
      - alert: GslbTransferHeld
        expr: "max by (job, cluster) (gslb_transfers_held) > 0"
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $value }} zone transfers are held"
          description: "A primary sent a version that would remove most zones or answers in use. Clients get the previous version, without any updates. Repair the zone at its primary, or run the `gslbctl zone accept` command that `gslbctl status` prints."
          runbook: docs/zone-transfers.md
      - alert: GslbSteeredNamesHidden
        expr: 'max by (job, cluster) (gslb_hidden_names{kind="steered"}) > 0'
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} steered names are hidden in secondary zones"
          description: "A delegation or DNAME record from the primary answers for these names, so no drain or failover reaches their clients. `gslbctl status` lists the names."
          runbook: docs/zone-transfers.md
      - alert: GslbSecondaryZoneStale
        expr: 'max by (job, cluster, state) (gslb_secondary_zones{state!="current"}) > 0'
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} secondary zones are {{ $labels.state }}"
          description: "The zones cannot be refreshed from their primaries. Once a zone expires, its queries get SERVFAIL. See `gslbctl zone list`."
          runbook: docs/zone-transfers.md
      - alert: GslbSecondaryServerStale
        expr: "max by (job, cluster) (sum by (job, cluster, instance) (gslb_secondaries_failing)) > 0"
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} secondary servers do not follow the cluster"
          description: "The servers reject the TSIG key or stay at another serial, so their clients miss drains and record changes. `gslbctl status` shows the cause and the remedy."
          runbook: docs/zone-transfers.md
      - alert: GslbClockWrong
        expr: "max by (job, cluster, node) (abs(gslb_clock_apart_seconds)) > 2"
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The clock of node {{ $labels.node }} is wrong"
          description: "Correct the clock. Check time synchronization with `chronyc tracking` or `timedatectl`."
          runbook: docs/incidents.md
      - alert: GslbPlaceDataRejected
        expr: "gslb_place_data_stuck == 1"
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Node {{ $labels.instance }} rejected its new GeoIP database"
          description: "The node still uses the previous database. `gslbctl status` shows what is wrong with the file."
          runbook: docs/geoip.md
      - alert: GslbOverrideForgotten
        expr: "max by (job, cluster) (gslb_overrides_forgotten) > 0"
        for: 1h
        labels:
          severity: info
        annotations:
          summary: "{{ $value }} overrides have been active for over 72 hours"
          description: "List the overrides with `gslbctl overrides`. Clear them, or make the change in the traffic file."
          runbook: docs/incidents.md
      - alert: GslbAnycastWithdrawn
        expr: "gslb_anycast_announced == 0"
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Site {{ $labels.site }} does not announce its anycast routes"
          description: "The site's clients are routed to other sites. `gslbctl anycast status` shows the reason."
          runbook: docs/anycast.md
      - alert: GslbAnycastSessionDown
        expr: "gslb_anycast_session_up == 0"
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Node {{ $labels.instance }} has no BGP session with {{ $labels.router }}"
          description: "`gslbctl anycast status` shows why the session is down."
          runbook: docs/anycast.md
      - alert: GslbWebhookFailing
        expr: "max by (job, cluster, webhook) (gslb_webhook_failing) == 1"
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Webhook {{ $labels.webhook }} cannot deliver its messages"
          description: "`gslbctl notify list` shows the error."
          runbook: docs/notifications.md
      - alert: GslbProviderFailing
        expr: "max by (job, cluster, provider) (gslb_sso_provider_failing) == 1"
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "A node cannot get the keys of identity provider {{ $labels.provider }}"
          description: "New sign-ins may fail. `gslbctl sso list` shows the error."
          runbook: docs/single-sign-on.md
