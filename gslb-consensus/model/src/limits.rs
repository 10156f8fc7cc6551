//! All limits of the configuration.

/// Largest region or endpoint weight.
pub const WEIGHT_MAX: u16 = 1000;
/// Longest identifier, in bytes.
pub const ID_LEN_MAX: usize = 63;
pub const REGIONS_MAX: usize = 250;
pub const ENDPOINTS_MAX: usize = 100_000;
/// Most endpoints of one region in one pool.
pub const ENDPOINTS_PER_REGION_MAX: usize = 250;
pub const ZONES_MAX: usize = 10_000;
/// Servers that one zone is transferred from.
pub const PRIMARIES_MAX: usize = 16;
pub const SECONDARIES_MAX: usize = 100;
/// All messages of one transfer from a primary.
pub const TRANSFER_BYTES_MAX: usize = 200 << 20;
/// Most static records in a configuration.
pub const RECORDS_MAX: usize = 1_000_000;
/// Most records that `$GENERATE` makes of one zone.
pub const GENERATED_MAX: usize = 1 << 18;
/// Most zone files that are included in one another.
pub const INCLUDES_MAX: usize = 16;
/// Most faults, and most warnings, that are told of one text.
pub const FAULTS_MAX: usize = 10_000;
/// Most rules of one geo filter.
pub const GEO_RULES_MAX: usize = 1_000;
/// Most rules of one asn filter.
pub const ASN_RULES_MAX: usize = 1_000;
/// Most autonomous systems of one rule.
pub const ASNS_MAX: usize = 10_000;
/// Most rules of one subnet filter.
pub const SUBNET_RULES_MAX: usize = 1_000;
/// Most rows of the table of one latency filter.
pub const LATENCY_ROWS_MAX: usize = 1_000_000;
/// Most rows of the table that the load balancers' measurements come to.
pub const MEASURED_ROWS_MAX: usize = 250_000;
/// Most answers that a latency filter sends to a second choice to have it measured, percent.
pub const EXPLORE_MAX: u8 = 5;
/// Most tiers of one failover filter that tells more of them than their order.
pub const TIERS_MAX: usize = 16;
/// Most that goes to the next tier though nothing is wrong, per mille.
pub const TRICKLE_MAX: u16 = 500;
pub const FILTERS_MAX: usize = 16;
/// Most operator prefixes.
pub const PLACES_MAX: usize = 100_000;
/// Most addresses in one answer.
pub const ANSWERS_MAX: u8 = 8;
/// Longest time that caches keep an answer, whatever its TTL, ms.
pub const CACHED_MS_MAX: u64 = 7 * 86_400_000;
/// Smallest TTL of a steered name, seconds.
pub const TTL_MIN: u32 = 1;
/// Largest TTL of a steered name, seconds.
pub const TTL_MAX: u32 = 86_400;
/// Largest TTL of a static record, seconds (RFC 2181 8).
pub const RECORD_TTL_MAX: u32 = i32::MAX as u32;
/// TTL of a steered name that declares none, seconds.
pub const TTL_DEFAULT: u32 = 30;
/// TTL while what is answered may change soon, of a name that declares none, seconds.
pub const TTL_FLOOR_DEFAULT: u32 = 10;
pub const INTERVAL_MS_MIN: u64 = 100;
pub const INTERVAL_MS_MAX: u64 = 3_600_000;
pub const TIMEOUT_MS_MIN: u64 = 10;
pub const TIMEOUT_MS_MAX: u64 = 60_000;
/// Largest rise or fall count.
pub const RISE_FALL_MAX: u8 = 20;
/// Longest cooldown or hold-down of a verdict, ms (24 h).
pub const HOLD_MS_MAX: u64 = 24 * 3_600_000;
/// Most monitors that a calculated one looks at.
pub const CALCULATED_MAX: usize = 16;
/// Most header fields that an HTTP check sends of its own.
pub const HEADERS_MAX: usize = 16;
/// Longest text that a check sends or looks for, bytes.
pub const CHECK_TEXT_MAX: usize = 4_096;
/// Most redirects that an HTTP check follows.
pub const REDIRECTS_MAX: u8 = 5;
/// Most memory of the compiled expression of an HTTP check, bytes.
pub const REGEX_BYTES_MAX: usize = 1 << 20;
/// Longest time before its end at which a certificate is warned of, days.
pub const EXPIRY_DAYS_MAX: u16 = 365;
/// Longest name of a site, bytes.
pub const SITE_LEN_MAX: usize = 63;
/// Most health transitions that are kept.
pub const HEALTH_TRANSITIONS_MAX: usize = 1_000;
/// Longest time within which falls of a pool may count as one failure, agreed ms.
pub const BRAKE_WINDOW_MS_MAX: u64 = 300_000;
/// How long what falls is followed once an operator accepted it, agreed ms.
pub const BRAKE_ACCEPTED_MS: u64 = 60_000;
/// Longest slow start of a region that comes back, ms (1 h).
pub const SLOW_START_MS_MAX: u64 = 3_600_000;
/// Most nodes that are asked for to probe an endpoint.
pub const VANTAGES_MAX: u16 = 1_000;
/// Longest life of an override that is not permanent, ms (72 h).
pub const OVERRIDE_MS_MAX: u64 = 72 * 3_600_000;
/// Most names with records that were set one by one.
pub const SINGLE_NAMES_MAX: usize = 200_000;
/// Most such names below one steered wildcard.
pub const BELOW_WILDCARD_MAX: usize = 10_000;
/// Most bytes of such records.
pub const SINGLE_BYTES_MAX: usize = 64 << 20;
/// Most bytes that such records of one name and type take in an answer.
pub const RECORD_SET_BYTES_MAX: usize = 16 << 10;
/// Most changes of records in one request.
pub const RECORD_EDITS_MAX: usize = 10_000;
/// Longest reason of an override, bytes.
pub const REASON_LEN_MAX: usize = 500;
pub const OVERRIDES_MAX: usize = 10_000;
/// Shortest drill, ms.
pub const DRILL_MS_MIN: u64 = 1_000;
/// Most steps of one ramp of a drill.
pub const DRILL_STEPS_MAX: u64 = 10;
/// Most drills that run at once.
pub const DRILLS_MAX: usize = 8;
/// Most conditions that are joined by which a drill gives up.
pub const DRILL_TESTS_MAX: usize = 8;
/// Most reports of drills that are kept.
pub const DRILL_REPORTS_MAX: usize = 20;
/// Most refused changes that a report has in words.
pub const DRILL_REFUSALS_MAX: usize = 20;
pub const SCHEDULES_MAX: usize = 50;
/// Most windows of a weekly drill.
pub const WINDOWS_MAX: usize = 10;
pub const RULES_MAX: usize = 100;
/// Most regions that one safety rule names.
pub const RULE_REGIONS_MAX: usize = 100;
/// Longest traffic file with its zones, bytes.
pub const DOCUMENT_BYTES_MAX: usize = 64 << 20;
/// Most commands of callers that one node has on their way at once.
pub const PROPOSALS_MAX: usize = 256;
/// Most clients whose last reply is remembered.
pub const SESSIONS_MAX: usize = 10_000;
pub const OBSERVERS_MAX: usize = 1_000;
/// Most users whose role the state says.
pub const USERS_MAX: usize = 1_000;
/// Most bearer tokens at a time.
pub const TOKENS_MAX: usize = 1_000;
/// Most invites of nodes at a time.
pub const INVITES_MAX: usize = 100;
/// Longest life of an invite: 7 days, ms.
pub const INVITE_MS_MAX: u64 = 7 * 24 * 3_600_000;
/// Life of a certificate that the nodes sign: 90 days, ms.
pub const CERTIFICATE_MS: u64 = 90 * 24 * 3_600_000;
/// Longest sealed secret, bytes.
pub const SEALED_LEN_MAX: usize = 16 << 10;
/// Most zones and regions that one role is limited to.
pub const SCOPE_MAX: usize = 100;
/// Longest text of a part of an audit record, bytes.
pub const AUDIT_TEXT_MAX: usize = 500;
/// Most entries of the audit trail kept in the state.
pub const AUDIT_MAX: usize = 1_000;
/// Shortest silence after which autopilot takes a voter for dead, ms.
pub const DEAD_MS_MIN: u64 = 1_000;
/// Longest silence after which autopilot takes a voter for dead, ms (24 h).
pub const DEAD_MS_MAX: u64 = 24 * 3_600_000;
/// Largest chunk of a configuration that is staged, bytes; a smaller configuration comes in one command.
pub const CHUNK_BYTES_MAX: usize = 256 << 10;
/// Most chunks that are staged at a time.
pub const STAGED_CHUNKS_MAX: usize = 4_096;
/// Most bytes that are staged at a time.
pub const STAGED_BYTES_MAX: usize = 256 << 20;
/// How long a chunk is staged, ms of agreed time.
pub const STAGED_MS: u64 = 600_000;
/// Most bytes of a configuration that is put together from chunks.
pub const CONFIG_BYTES_MAX: usize = 512 << 20;
/// Most applied configurations that are kept, each with what takes it back.
pub const APPLIED_MAX: usize = 50;
/// Most bytes of what takes applied configurations back; the newest is kept whatever it needs.
pub const APPLIED_BYTES_MAX: usize = 16 << 20;
/// Most changes of weights, overrides, rules, schedules and users that can be undone.
pub const INVERSES_MAX: usize = 200;
/// Most DNS updates that can be undone beside them.
pub const UPDATE_INVERSES_MAX: usize = 100;
/// Most bytes that are kept to undo one of these.
pub const UPDATE_INVERSE_BYTES_MAX: usize = 256 << 10;
/// Largest capacity of a region, clients a second.
pub const CAPACITY_MAX: u32 = 1_000_000_000;
/// Largest limit of open connections of a region.
pub const CONNECTIONS_MAX: u32 = 1_000_000_000;
/// Most clients that one answer stands for.
pub const CLIENTS_PER_ANSWER_MAX: u32 = 1_000_000;
/// Largest bias of a region, percent, either way.
pub const BIAS_MAX: i8 = 99;
