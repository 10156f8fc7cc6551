//! Format generations, and the features and format versions of each.
//!
//! The replicated state records the generation of the cluster. Nodes write only the formats of that generation and
//! apply commands by its rules, so they can run any release that supports it. The generation never decreases.
//!
//! Only stored formats, results of `State::apply` and rules that move healthy traffic need a feature. Any other
//! correction applies when a node restarts.
//!
//! Code checks for a [`Feature`], not for a number. No release wrote generations 3 to 12.

use serde::{Deserialize, Serialize};
use std::fmt;
use std::str::FromStr;

/// A set of formats and rules that are introduced together.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema), schemars(inline))]
#[serde(transparent)]
pub struct Generation(u16);

/// The newest format versions that a generation may write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Formats {
    /// The release that introduced the generation.
    pub release: &'static str,
    /// The lowest kind number of the commands that the generation adds.
    first_kind: u16,
    pub state: u8,
    pub feed: u16,
    pub backup: u8,
}

macro_rules! generations {
    ($($name:ident = $number:literal { $($formats:tt)* } [$($feature:ident $(: $effect:literal)?,)*])+) => {
        /// A format, setting or rule that all members must start to use at the same log entry.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Feature {
            $($($(#[doc = $effect])? $feature,)*)+
        }

        impl Feature {
            /// Returns the generation that introduced the feature.
            pub const fn generation(self) -> Generation {
                match self {
                    $($(Self::$feature => Generation::$name,)*)+
                }
            }
        }

        impl Generation {
            $(pub const $name: Self = Self($number);)+

            pub const fn formats(self) -> Formats {
                let [mut formats, ..] = [$(Formats { $($formats)* }),+];
                $(if self.0 >= $number {
                    formats = Formats { $($formats)* };
                })+
                formats
            }
        }

        const GENERATIONS: &[(Generation, Formats)] = &[$((Generation::$name, Formats { $($formats)* }),)+];
        const EFFECTS: &[(Feature, &str)] = &[$($($((Feature::$feature, $effect),)?)*)+];
    };
}

// `cluster finish-upgrade --plan` prints the text after a feature.
generations! {
    FIRST = 1 { release: "0.1", first_kind: 0, state: 3, feed: 1, backup: 1 } [
        Basics,
    ]
    SECOND = 2 { release: "0.1", first_kind: 30, state: 4, feed: 1, backup: 1 } [
        Brake, Disputes, Drills, HealthTransitions, LastRegionCheck, NodeSites, OverrideNotes, ProtocolChecks,
    ]
    THIRTEENTH = 13 { release: "0.2", first_kind: 110, state: 11, feed: 4, backup: 2 } [
        Anycast, AsnFilter, Dials, Dnssec, HiddenRecords, MixedFamilies, PlainWording, RecordDeltas, RedactedAudit,
        RulePreconditions, ScopedReconciliation, StrictLastRegionCheck, Undo,
    ]
    FOURTEENTH = 14 { release: "0.3", first_kind: 170, state: 12, feed: 5, backup: 2 } [
        BalancerChecks, CheckDialogues, ConfirmedFailures, DrillRecoveryAudit, DrillsSpareLocalPools, DynamicRecords,
        FailbackAwareDrills, GeoOrder, HostNames, Latency, LoadLimits, PoolWeights, RegionRecords,
        ReporterRole, RetriesByContent, SafeDnssecDisable, SecondaryZones, SteeringFilters, WithheldSecrets,
    ]
    FIFTEENTH = 15 { release: "0.4", first_kind: 200, state: 13, feed: 6, backup: 3 } [
        AddressHealth, AddressOverrides, ApplyDetails, AuditRetention, BalancerFrontends, BalancerTls,
        ChangeSummaries, Dnames, EmergencyChanges, EndpointMonitors, EndpointSites, FormerNodes, FullRanking,
        GeoIpBackups, GeoIpWording, GuardedTransfers, HeldTransitions, HostExpiry, LatencyRollbackTime, NewMeanings,
        RelaxedRecordRules, SerialCatchUp, StickySeeds, SubnetOrder, Takeover, TemporaryWeights,
    ]
    SIXTEENTH = 16 { release: "0.5", first_kind: 267, state: 14, feed: 7, backup: 4 } [
        ExtensibleFormats: "Nodes write their log, snapshots and scheduled backups in formats that 0.4 cannot read.",
        GenerationInFeed,
        SiteVotes: "Under the default quorum, each site has one vote on health, and an unreachable node loses ties.",
        LocalRescue: "Without a quorum, a node whose answers all fail uses other endpoints that pass its probes.",
        RememberedFailovers: "Manual failback also applies after a failover without a quorum, and after a drained \
            site fails. If the quorum survives the loss of any site, an isolated node does not switch such names.",
        NamesBesideWildcards: "A dynamic record takes its own name from a steered wildcard.",
        DegradedState: "An endpoint that fails a fifth of its probes, or is in its cooldown, is degraded: clients get \
            it only if no healthy endpoint can take them. Answers use `ttl_min` for a minute after a failure.",
        ErrorShedding: "A region above its error limit sheds its failing share at once, also to an idle standby.",
        WholeBalancerPages: "An Envoy with drained listeners has a planned stop, and an incomplete statistics page \
            fails the probe.",
        Acceptance: "Operators can drain a site whose alternatives have weight 0, with `--accept standby-only`.",
        OwnAliases: "An `alias` or `probe` in your own zones follows dynamic records, wildcards, delegations and \
            steered names. An alias to a steered name without a healthy endpoint is down. Pools can set `flatten`.",
        Uplinks: "Regions can set `uplink`.",
        BulkTransfers: "Large changes and snapshots travel in compressed pieces, and resume after an interruption.",
        LogHashes: "Members compare hashes of their logs, and report a difference as a split cluster.",
        RecordedBudgets: "The budgets of stopped members and witnesses count.",
        Apps: "Teams can own monitors, pools, policies and names as apps, with their own rights and history.",
        SeveralPools: "A name can have several pools, and `gslbctl shift` moves traffic between them.",
        FamilyFailover: "While a name has a healthy IPv4 answer, AAAA queries get NODATA instead of a failed address. \
            Under manual failback, AAAA queries stay in the tier of A queries, and a region that loses only IPv4 \
            awaits failback.",
        StackedOverrides: "A drain or `force down` no longer replaces that of another author. The target stays out \
            until the last one ends.",
        Webhooks: "Webhooks can announce incidents.",
        SingleSignOn: "People and pipelines can sign in with an OpenID Connect provider.",
    ]
    SEVENTEENTH = 17 { release: "0.6", first_kind: 289, state: 14, feed: 8, backup: 4 } [
        NamedReplacement: "A drain or `force down` with `--expect REV` replaces the override of that revision.",
        KeptFailovers: "An undo or automatic rollback keeps a later failover of a name with manual failback.",
        WholeNames: "Drills, runtime weights, load shedding, slow start and deleted addresses also move clients \
            between pools and nested names. A flattened alias omits the standbys of its steered name.",
        HeldInFeed: "Observers also leave a frozen pool for endpoints that pass the same check.",
        DegradedUnderBrake: "Clients leave the degraded endpoints of a frozen pool for a healthy pool.",
        ActiveSites: "A name with manual failback has one active site for all its pools. Only a failure of that site, \
            `failback` or an accepted change of the configuration switches it.",
        AppSettings: "Weights, drills and probe pauses take `--app`, and the settings of an app also cover its later \
            pools. A caller limited to apps cannot end a setting that was made from outside.",
        KeptSettings: "A shift survives an apply that keeps the declared shares. An undo also restores the shifts, \
            drills and failovers that its apply ended.",
        FollowingSecondaries: "Secondary servers can follow health, with `gslbctl secondary add --follow-health`.",
        UncappedDenials: "Zones can set `cap_negative_ttl = false`.",
        DisabledEndpoints: "Endpoints can have `enabled = false`.",
        SharedIssuers: "Providers for workloads can share an issuer if their `--keys` differ. Rules accept `memberOf`.",
    ]
    EIGHTEENTH = 18 { release: "0.7", first_kind: 289, state: 14, feed: 9, backup: 4 } [
        RolloverWording,
        EmergencyApps: "Emergency changes of weights and addresses take `--app`.",
        LocalChanges: "A node without a quorum also keeps degradations and new addresses across a restart.",
        DeclaredShifts: "A team can declare the shares that a shift from outside its app gives. The shift stays.",
        ContestedSwitches: "A name with manual failback waits up to one detection time before it switches, if the \
            nodes that reach the standby do not find the active site down.",
        JudgedChecks: "The mass-failure brake also covers names with one pool per region. The last live site can \
            confirm a failure, and confirmed failures in a frozen pool switch names with manual failback.",
        Abstentions: "An endpoint that no node can probe is degraded, if its check passes elsewhere.",
        DegradedAddresses: "Single addresses behind a host name can be degraded.",
        Switchovers: "Names can set `single_site`, and `switchover` changes an active site.",
        AutoDegrade: "Monitors can set `degrade = \"auto\"`. Slow endpoints rank above failing ones, and get their \
            clients back if the move has spread the problem.",
        Paths: "A broken path moves only the clients of its continent, and monitors can set `sites`.",
        LongCertificates: "The certificates of joined nodes last as long as the issuer key, and webhooks announce \
            expiries.",
        ClockLead: "Change freezes and weekly drills follow clocks that were set back.",
        AdoptedRecords: "`apply --app --adopt` replaces static records with the app's steered names.",
        NestedLoad: "A client behind a nested CNAME counts once, in its final region. This changes forecasts, and can \
            change load shedding.",
        Readmission: "`node readmit` returns a member that has lost its data directory.",
    ]
    NINETEENTH = 19 { release: "0.8", first_kind: 295, state: 14, feed: 10, backup: 4 } [
        ForcedSwitches: "`failback` and `switchover` can choose a region that is forced up while its probes fail.",
        ReceivedMoves: "A move away from slowness is undone only if the region that got the clients becomes worse, \
            and at first for ten minutes.",
        ResponseTimeFile: "Nodes keep their learned response times across a restart.",
        FinalResponses: "The error rates of NGINX Plus and of Envoy's `/clusters` include the requests that the load \
            balancer fails itself, and omit those that a retry has rescued.",
        Relearning: "`relearn` accepts the present response times and errors of a region as normal.",
        StaleSites: "With `single_site`, sites keep their roles when a name is copied or missing from the file, and a \
            name stays at a site that no node has reached since its start.",
        MovedFailures: "An endpoint that leaves a frozen pool is judged by its probes again.",
        Elections: "Pools can set `expect = \"one\"`.",
        CalendarRecords: "The dates of audit records and events follow clocks that were set back.",
    ]
    TWENTIETH = 20 { release: "0.9", first_kind: 298, state: 14, feed: 11, backup: 4 } [
        PausedHeldFailures: "In a frozen pool, a failed endpoint stays known as failed while its probes are paused.",
        CompleteSchedule: "Failovers, slow starts and degradations follow at once when a node goes silent or returns, \
            or an endpoint gets another target.",
        LastingFailures: "The brake stops holding a site that has kept failing while another one passed.",
        GuardedSlowStarts: "Without a quorum, slow start also applies to a pool that a name with manual failback uses.",
        DatedFailures: "Failures that began without a quorum keep their true age when the quorum returns.",
        NestedSites: "Manual failback respects the overrides and the single sites of nested names.",
        LinkedRecoveries: "After an outage, the active site has time to recover in all linked pools.",
        UndoneSlowStarts: "When a move is undone, the slow region always gets its clients back without a slow start.",
        LastingSwitches: "A frozen site cannot become active if its confirmed failure would select the fallback.",
        RenewedLeaders: "With `expect = \"one\"`, a leader that no node can probe any longer yields to a server that passes.",
        FirstLeaders: "The probes before an apply also choose the leader of a pool with `expect = \"one\"`.",
        LeadersInCopies: "Secondary servers follow the leader of a pool with `expect = \"one\"`.",
        StandbyTransitions: "A health transition states that an endpoint is up only as a standby.",
        ClearedRelearning: "`relearn --clear` ends an accepted error rate.",
        Splits: "`set-weight` can replace the weights of a pool.",
        MeasuredDrills: "The report of a drill has the answers that the nodes counted.",
        GeoIpRollbacks: "The audit trail distinguishes the rollback of GeoIP data from a rollout.",
    ]
    TWENTY_FIRST = 21 { release: "0.10", first_kind: 301, state: 14, feed: 12, backup: 4 } [
        FlattenedLoad: "A client of a flattened alias to a steered name counts in the region of the address that it gets. \
            This changes forecasts, and can change load shedding.",
    ]
}

impl Generation {
    /// The newest generation that this version supports.
    pub const NEWEST: Self = Self::TWENTY_FIRST;
    /// The newest generation that an upgraded cluster reaches without `gslbctl cluster finish-upgrade`.
    pub const LAST_AUTOMATIC: Self = Self::FIFTEENTH;

    pub fn has(self, feature: Feature) -> bool {
        self >= feature.generation()
    }

    pub fn is_known(self) -> bool {
        (Self::FIRST..=Self::NEWEST).contains(&self)
    }

    pub fn number(self) -> u16 {
        self.0
    }

    /// Returns the generation that introduced a command kind.
    pub fn of_kind(kind: u16) -> Self {
        Self::newest_with(|formats| formats.first_kind <= kind).unwrap_or_default()
    }

    /// Returns the newest generation whose formats satisfy `accepts`.
    pub fn newest_with(accepts: impl Fn(&Formats) -> bool) -> Option<Self> {
        GENERATIONS.iter().rfind(|(_, formats)| accepts(formats)).map(|(generation, _)| *generation)
    }

    /// Describes for operators how the newest generation differs from this one.
    pub fn pending_effects(self) -> impl Iterator<Item = &'static str> {
        EFFECTS.iter().filter(move |(feature, _)| !self.has(*feature)).map(|(_, effect)| *effect)
    }
}

impl Default for Generation {
    fn default() -> Self {
        Self::FIRST
    }
}

impl fmt::Display for Generation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl FromStr for Generation {
    type Err = std::num::ParseIntError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        text.parse().map(Self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn generations_keep_their_format_versions() {
        let versions = [1, 2, 13, 14, 15, 16, 17, 18, 19, 20, 21].map(|number| {
            let Formats { state, feed, backup, .. } = Generation(number).formats();
            (state, feed, backup)
        });
        assert_eq!(
            versions,
            [
                (3, 1, 1),
                (4, 1, 1),
                (11, 4, 2),
                (12, 5, 2),
                (13, 6, 3),
                (14, 7, 4),
                (14, 8, 4),
                (14, 9, 4),
                (14, 10, 4),
                (14, 11, 4),
                (14, 12, 4)
            ]
        );
        assert_eq!([199, 200, 266, 267].map(|kind| Generation::of_kind(kind).0), [14, 15, 15, 16]);
        assert_eq!(Generation::newest_with(|_| true), Some(Generation::NEWEST));
    }
}
