//! The table of the API's operations. The dedicated routes of single changes are in `changes`.

use super::{Binary, JsonObject, Method, Operation, PlainText, TrafficText};
use crate::*;

operations! {
    // The traffic file, apps and their history.

    /// Returns the main file, an app or everything as a traffic file. Runtime weights appear as comments at the top.
    ExportConfig: Get "/v1/config", query ExportParams => TrafficText;

    /// Replaces the main file, and leaves apps alone. The body is a traffic file that refers to no other file. Every
    /// role may request a dry run, which changes nothing.
    PutConfig: Put "/v1/config", query ConfigParams, body TrafficText => ConfigApplied;

    /// Returns a hash of each part of the main file, so that a client can send only the parts that differ.
    GetConfigSums: Get "/v1/config/sums" => ConfigSums;

    /// Lists the probes that this node is running for the caller's changes and previews.
    ListProbeRounds: Get "/v1/config/probing" => Vec<ProbeProgress>;

    /// Lists the apps with their objects.
    ListApps: Get "/v1/apps", query ReadParams => AppsReply;

    /// Returns an app's objects as JSON. If they were applied as JSON without secrets, returns that document, so that
    /// its sender sees no difference.
    GetApp: Get "/v1/apps/{app}", path String, query ReadParams => JsonObject;

    /// Creates or replaces an app. Body, parameters and reply are the same as for `PUT /v1/config`.
    PutApp: Put "/v1/apps/{app}", path String, query ConfigParams, body TrafficText => ConfigApplied;

    /// Removes an app with all its objects. Parameters and reply are the same as for `PUT /v1/config`.
    RemoveApp: Delete "/v1/apps/{app}", path String, query ConfigParams => ConfigApplied;

    /// Returns the declaration of one policy.
    GetPolicy: Get "/v1/policies/{policy}", path String, query ReadParams => PolicyReply;

    /// Lists the changes that can be undone.
    ListHistory: Get "/v1/history", query HistoryParams => HistoryReply;

    /// Returns the differences between the configurations of two revisions.
    CompareRevisions: Get "/v1/history/diff", query HistoryDiffParams => HistoryDiff;

    /// Undoes one change. The revision `newest` selects the last apply. Parameters and reply are the same as for `PUT
    /// /v1/config`.
    UndoRevision: Post "/v1/history/{revision}/undo", path String, query ConfigParams => ConfigApplied;

    /// Rolls the main file or an app back to a revision. Parameters and reply are the same as for `PUT /v1/config`.
    RestoreRevision: Post "/v1/history/{revision}/restore", path String, query ConfigParams => ConfigApplied;

    /// Lists the safety rules.
    ListRules: Get "/v1/rules", query ReadParams => RulesReply;

    // Changes and runtime settings.

    /// Makes a single change of any kind. The body is the same as for `/v1/plan`.
    MakeChange: Post "/v1/changes", body ChangeRequest => Applied;

    /// Previews the effect of a change on the current traffic, without making the change.
    PlanChange: Post "/v1/plan", body ChangeRequest => PlanReply;

    /// Waits until every reachable node serves a revision, or until the timeout.
    WaitForRevision: Get "/v1/wait", query WaitParams => WaitReply;

    /// Lists the overrides, weights, splits, shifts, drills and probe pauses.
    ListSettings: Get "/v1/settings", query SettingsParams => SettingsReply;

    /// Lists the runtime weights, splits and shifts.
    ListWeights: Get "/v1/weights", query SettingsParams => WeightsReply;

    /// Lists the drains and forced states.
    ListOverrides: Get "/v1/overrides", query SettingsParams => Vec<OverrideLine>;

    /// Lists the emergency changes that are not committed yet, and those that were dropped.
    ListEmergencyChanges: Get "/v1/emergency-changes", query SettingsParams => EmergencyReply;

    /// Returns the nodes that serve an uncommitted emergency change.
    GetEmergencyDelivery: Get "/v1/emergency-changes/{id}", path String => EmergencyDelivery;

    /// Lists the running drills and the drills that ended recently.
    ListDrills: Get "/v1/drills", query SettingsParams => DrillsReply;

    /// Starts a drill.
    StartDrill: Post "/v1/drills", body DrillRequest => DrillStarted;

    /// Lists the weekly drill schedules.
    ListSchedules: Get "/v1/drill-schedules", query SettingsParams => SchedulesReply;

    // Health and incidents.

    /// Returns the warnings, regions and nodes of the cluster. Requests a fresh report from every node first.
    GetStatus: Get "/v1/status", query StatusParams => StatusReply;

    /// Returns every endpoint with its state and the reason for that state.
    GetHealth: Get "/v1/health", query HealthParams => HealthReply;

    /// Lists the health transitions with their reasons, newest first.
    ListTransitions: Get "/v1/turns", query ReadParams => TurnsReply;

    /// Records a heartbeat of an endpoint that has a `push` monitor. Any node accepts it.
    SendHeartbeat: Post "/v1/pulses/{endpoint}", path String => PulseReply;

    /// Lists the failures, failovers, incidents and changes of a period.
    ListEvents: Get "/v1/events", query PeriodParams => EventsReply;

    /// Reports the availability, incidents, failovers and drills of each app and name.
    GetAvailability: Get "/v1/report", query PeriodParams => AvailabilityReply;

    /// Lists the webhooks, without their URLs and secrets.
    ListWebhooks: Get "/v1/webhooks", query ReadParams => WebhooksReply;

    /// Sends one test message from this node.
    TestWebhook: Post "/v1/webhooks/{name}/test", path String => WebhookTest;

    // Answers, load, latency and GeoIP data.

    /// Lists the steered names with their pools, current answers, query rates and response codes.
    ListNames: Get "/v1/names", query NamesParams => NamesReply;

    /// Lists the pools with their endpoint counts, current answers, query rates and response codes.
    ListPools: Get "/v1/pools", query NamesParams => PoolsReply;

    /// Explains which answer a client gets for a name, and why.
    ExplainAnswer: Get "/v1/explain", query ExplainParams => ExplainReply;

    /// Returns the regions that each country's clients are steered to, based on recent queries.
    GetTraffic: Get "/v1/traffic", query ReadParams => TrafficReply;

    /// Returns the answer rate of each region over time, for up to eight days.
    GetLoad: Get "/v1/load", query LoadParams => LoadReply;

    /// Returns the queries and response times of a name or an app, or the queries of all names, by region and minute.
    GetLastHour: Get "/v1/last-hour", query LastHourParams => LastHourReply;

    /// Returns the predicted effect of losing each region, now and over the next 24 hours.
    GetRegionLoss: Get "/v1/region-loss" => RegionLossReply;

    /// Returns the resolvers and client subnets that queried this node for a name. Requires the operator role.
    SearchQueries: Get "/v1/queries", query QueriesParams => QueriesReply;

    /// Returns a summary of the measurements, including where the fastest region is not the nearest.
    GetLatency: Get "/v1/latency", query ReadParams => LatencyReply;

    /// Stores the RTTs that a load balancer has measured. Any node accepts reports.
    ReportRtts: Post "/v1/latency/reports", body LatencyReport => LatencyTaken;

    /// Returns the GeoIP data that the nodes use, and the pending rollout.
    GetGeoIp: Get "/v1/place-data", query ReadParams => PlaceDataReply;

    /// Returns the location that this node uses to steer an address.
    LookUpAddress: Get "/v1/place-data/lookup", query LookupParams => LookupReply;

    /// Returns which of this node's clients would move with the GeoIP files in the body. The files are not kept.
    CompareGeoIp: Post "/v1/place-data/diff", query PlaceDiffParams, body Binary => PlaceDiff;

    /// Stores a GeoIP file for a later rollout.
    UploadGeoIp: Put "/v1/place-data/files/{name}", path String, body Binary => PlaceFileLine;

    // Zones.

    /// Returns every zone with its serial, and the primaries of the secondary zones.
    ListZones: Get "/v1/zones", query ReadParams => ZonesReply;

    /// Returns the last copy of a secondary zone as a zone file, even if the zone has expired.
    ExportZone: Get "/v1/zones/export", query ZoneExportParams => ZoneExport;

    /// Returns the dynamic records, which are stored outside the traffic file.
    ListRecords: Get "/v1/records", query ReadParams => RecordsReply;

    /// Lists the TSIG keys for DNS updates, without their secrets.
    ListKeys: Get "/v1/keys", query ReadParams => KeysReply;

    /// Returns the secondary servers, their lag, and the last transfer of each zone to each server.
    ListSecondaries: Get "/v1/secondaries", query ReadParams => SecondariesReply;

    /// Returns the zones with their signing keys.
    GetDnssec: Get "/v1/dnssec", query ReadParams => DnssecReply;

    // Nodes and the cluster.

    /// Returns `ok` while the process is running.
    GetLiveness: Get "/livez" => PlainText;

    /// Reports whether this node should receive DNS queries, with one line per check.
    GetReadiness: Get "/readyz" => PlainText;

    /// Returns the metrics in the Prometheus text format.
    GetMetrics: Get "/metrics" => PlainText;

    /// Returns the description of this API as an OpenAPI 3.1 document.
    GetOpenApi: Get "/v1/openapi.json" => JsonObject;

    /// Returns the state of this node, either immediately or once it serves a given revision.
    GetNode: Get "/v1/node", query NodeParams => NodeReport;

    /// Switches this node between AF_XDP and sockets until it restarts. Requires the operator role, but no quorum.
    SwitchXdp: Put "/v1/node/xdp", body XdpRequest => XdpReply;

    /// Lists the nodes with their addresses, roles and versions.
    ListNodes: Get "/v1/nodes", query ReadParams => NodesReply;

    /// Adds a node and assigns its ID. The node joins the cluster once it is running.
    AddNode: Post "/v1/nodes", body NewNode => NodeAdded;

    /// Removes a node permanently, by ID or name.
    RemoveNode: Delete "/v1/nodes/{node}", path String => Applied;

    /// Lists the invites that have not been used yet.
    ListInvites: Get "/v1/invites", query ReadParams => InvitesReply;

    /// Invites a new node. The request contains only the hash of the invite token.
    InviteNode: Post "/v1/invites", body InviteRequest => Invited;

    /// Sets the key with which the nodes sign node certificates.
    PutIssuer: Put "/v1/issuer", body IssuerRequest => Applied;

    /// Admits a new node that presents the one-time token of its invite. Requires no certificate.
    JoinCluster: Post "/join", body JoinRequest => JoinReply;

    /// Returns each site with its route state, its routers, and the time and reason of the last change.
    GetAnycast: Get "/v1/anycast", query ReadParams => AnycastReply;

    /// Lists past takeovers, lost nodes, conflicts and discarded changes.
    ListTakeovers: Get "/v1/takeovers", query ReadParams => TakeoversReply;

    /// Turns the members that this node reaches into a working cluster, if they have no quorum.
    TakeOverCluster: Post "/v1/takeovers", body TakeOverRequest => TakeOverReply;

    /// Chooses the side of a split cluster that stays. The other nodes save their changes and rejoin.
    ChooseSplitSide: Post "/v1/takeovers/choice", body ChooseSideRequest => ChooseSideReply;

    /// Switches the cluster to the formats and steering rules of the running version, or previews that change. The
    /// change requires the admin role.
    FinishClusterUpgrade: Post "/v1/upgrade/finish", body FinishUpgradeRequest => FinishUpgradeReply;

    /// Returns a backup of the replicated state and the rolled-out GeoIP files. Requires the admin role.
    SaveBackup: Get "/v1/snapshot", query SnapshotParams => Binary;

    // Access and the audit trail.

    /// Returns the caller's identity and permissions.
    GetIdentity: Get "/v1/whoami" => WhoReply;

    /// Lists the users and their roles.
    ListUsers: Get "/v1/users", query ReadParams => UsersReply;

    /// Lists the bearer tokens, without their hashes.
    ListTokens: Get "/v1/tokens", query ReadParams => TokensReply;

    /// Lists the OpenID Connect providers and their rules, without secrets. The node also checks that it can get the
    /// keys of each provider.
    ListProviders: Get "/v1/providers", query ReadParams => ProvidersReply;

    /// Lists the providers with which people can sign in.
    ListSignInProviders: Get "/sign-in" => SignInProviders;

    /// Returns the URL at which a sign-in through a browser starts.
    StartBrowserSignIn: Post "/sign-in/browser", body BrowserRequest => BrowserStart;

    /// Starts a sign-in with a device code.
    StartDeviceSignIn: Post "/sign-in/device", body DeviceRequest => DeviceStart;

    /// Redeems an authorization code or a device code for a bearer token.
    FinishSignIn: Post "/sign-in/finish", body FinishRequest => FinishReply;

    /// Ends the caller's sign-in on all members, and returns the identity that it had.
    SignOut: Post "/v1/sign-out" => WhoReply;

    /// Returns the audit trail, newest records last. Older records are read from this node's files.
    ListAudit: Get "/v1/audit", query AuditParams => AuditReply;

    /// Returns how long the nodes keep audit records.
    GetAuditRetention: Get "/v1/audit/retention", query ReadParams => AuditRetentionReply;

    /// Checks the audit trail in this node's files against the replicated state.
    VerifyAudit: Get "/v1/audit/verify" => AuditVerdict;
}
