//! The features of released format generations that decide how their log entries are applied.

use crate::Generation;

macro_rules! old_features {
    ($($generation:ident [$($(#[$doc:meta])* $feature:ident,)+])+) => {
        /// A format or rule that every running cluster has, but that old snapshots and log entries lack.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub(crate) enum OldFeature {
            $($($(#[$doc])* $feature,)+)+
        }

        impl OldFeature {
            /// Returns the generation that introduced the feature.
            pub(crate) const fn generation(self) -> Generation {
                match self {
                    $($(Self::$feature => Generation::$generation,)+)+
                }
            }
        }
    };
}

impl From<OldFeature> for Generation {
    fn from(feature: OldFeature) -> Self {
        feature.generation()
    }
}

old_features! {
    SECOND [
        Brake,
        Disputes,
        HealthTransitions,
        LastRegionCheck,
        OverrideNotes,
    ]
    THIRTEENTH [
        Dnssec,
        MixedFamilies,
        PlainWording,
        RedactedAudit,
        RulePreconditions,
        ScopedReconciliation,
        StrictLastRegionCheck,
        Undo,
    ]
    FOURTEENTH [
        DrillRecoveryAudit,
        DrillsSpareLocalPools,
        FailbackAwareDrills,
        ReporterRole,
        SecondaryZones,
        WithheldSecrets,
    ]
    FIFTEENTH [
        AddressHealth,
        AddressOverrides,
        ApplyDetails,
        AuditRetention,
        ChangeSummaries,
        Dnames,
        EmergencyChanges,
        FormerNodes,
        GeoIpWording,
        GuardedTransfers,
        HeldTransitions,
        HostExpiry,
        LatencyRollbackTime,
        NewMeanings,
        RelaxedRecordRules,
        SerialCatchUp,
        StickySeeds,
        Takeover,
        TemporaryWeights,
    ]
    SIXTEENTH [
        /// Nodes write their log, snapshots and scheduled backups in formats that 0.4 cannot read.
        ExtensibleFormats,
        /// Under the default quorum, each site has one vote on health, and an unreachable node loses ties.
        SiteVotes,
        /// Without a quorum, a node whose answers all fail uses other endpoints that pass its probes.
        LocalRescue,
        /// Manual failback also applies after a failover without a quorum, and after a drained site fails. If the
        /// quorum survives the loss of any site, an isolated node does not switch such names.
        RememberedFailovers,
        /// A dynamic record takes its own name from a steered wildcard.
        NamesBesideWildcards,
        /// An endpoint that fails a fifth of its probes, or is in its cooldown, is degraded: clients get it only if
        /// no healthy endpoint can take them. Answers use `ttl_min` for a minute after a failure.
        DegradedState,
        /// Operators can drain a site whose alternatives have weight 0, with `--accept standby-only`.
        Acceptance,
        /// An `alias` or `probe` in your own zones follows dynamic records, wildcards, delegations and steered names.
        /// An alias to a steered name without a healthy endpoint is down. Pools can set `flatten`.
        OwnAliases,
        /// Members compare hashes of their logs, and report a difference as a split cluster.
        LogHashes,
        /// Teams can own monitors, pools, policies and names as apps, with their own rights and history.
        Apps,
        /// While a name has a healthy IPv4 answer, AAAA queries get NODATA instead of a failed address. Under manual
        /// failback, AAAA queries stay in the tier of A queries, and a region that loses only IPv4 awaits failback.
        FamilyFailover,
        /// A drain or `force down` no longer replaces that of another author. The target stays out until the last one
        /// ends.
        StackedOverrides,
        /// People and pipelines can sign in with an OpenID Connect provider.
        SingleSignOn,
    ]
    SEVENTEENTH [
        /// A drain or `force down` with `--expect REV` replaces the override of that revision.
        NamedReplacement,
        /// An undo or automatic rollback keeps a later failover of a name with manual failback.
        KeptFailovers,
        /// Drills, runtime weights, load shedding, slow start and deleted addresses also move clients between pools
        /// and nested names. A flattened alias omits the standbys of its steered name.
        WholeNames,
        /// Observers also leave a frozen pool for endpoints that pass the same check.
        HeldInFeed,
        /// Clients leave the degraded endpoints of a frozen pool for a healthy pool.
        DegradedUnderBrake,
        /// A name with manual failback has one active site for all its pools. Only a failure of that site, `failback`
        /// or an accepted change of the configuration switches it.
        ActiveSites,
        /// Weights, drills and probe pauses take `--app`, and the settings of an app also cover its later pools. A
        /// caller limited to apps cannot end a setting that was made from outside.
        AppSettings,
        /// A shift survives an apply that keeps the declared shares. An undo also restores the shifts, drills and
        /// failovers that its apply ended.
        KeptSettings,
        /// Providers for workloads can share an issuer if their `--keys` differ. Rules accept `memberOf`.
        SharedIssuers,
    ]
    EIGHTEENTH [
        RolloverWording,
        /// A team can declare the shares that a shift from outside its app gives. The shift stays.
        DeclaredShifts,
        /// A name with manual failback waits up to one detection time before it switches, if the nodes that reach the
        /// standby do not find the active site down.
        ContestedSwitches,
        /// The mass-failure brake also covers names with one pool per region. The last live site can confirm a
        /// failure, and confirmed failures in a frozen pool switch names with manual failback.
        JudgedChecks,
        /// Single addresses behind a host name can be degraded.
        DegradedAddresses,
        /// Names can set `single_site`, and `switchover` changes an active site.
        Switchovers,
        /// Monitors can set `degrade = "auto"`. Slow endpoints rank above failing ones, and get their clients back if
        /// the move has spread the problem.
        AutoDegrade,
        /// The certificates of joined nodes last as long as the issuer key, and webhooks announce expiries.
        LongCertificates,
        /// `apply --app --adopt` replaces static records with the app's steered names.
        AdoptedRecords,
    ]
    NINETEENTH [
        /// `failback` and `switchover` can choose a region that is forced up while its probes fail.
        ForcedSwitches,
        /// A move away from slowness is undone only if the region that got the clients becomes worse, and at first
        /// for ten minutes.
        ReceivedMoves,
        /// With `single_site`, sites keep their roles when a name is copied or missing from the file, and a name
        /// stays at a site that no node has reached since its start.
        StaleSites,
        /// An endpoint that leaves a frozen pool is judged by its probes again.
        MovedFailures,
        /// The dates of audit records and events follow clocks that were set back.
        CalendarRecords,
    ]
    TWENTIETH [
        /// In a frozen pool, a failed endpoint stays known as failed while its probes are paused.
        PausedHeldFailures,
        /// Failovers, slow starts and degradations follow at once when a node goes silent or returns, or an endpoint
        /// gets another target.
        CompleteSchedule,
        /// The brake stops holding a site that has kept failing while another one passed.
        LastingFailures,
        /// Manual failback respects the overrides and the single sites of nested names.
        NestedSites,
        /// After an outage, the active site has time to recover in all linked pools.
        LinkedRecoveries,
        /// When a move is undone, the slow region always gets its clients back without a slow start.
        UndoneSlowStarts,
        /// A frozen site cannot become active if its confirmed failure would select the fallback.
        LastingSwitches,
        /// With `expect = "one"`, a leader that no node can probe any longer yields to a server that passes.
        RenewedLeaders,
        /// The probes before an apply also choose the leader of a pool with `expect = "one"`.
        FirstLeaders,
        /// A health transition states that an endpoint is up only as a standby.
        StandbyTransitions,
        /// The report of a drill has the answers that the nodes counted.
        MeasuredDrills,
        /// The audit trail distinguishes the rollback of GeoIP data from a rollout.
        GeoIpRollbacks,
    ]
}
