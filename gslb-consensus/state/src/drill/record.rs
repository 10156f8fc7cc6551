//! The plan, progress and outcome of one drill. After the drill ends, the same value serves as its report.

use super::condition::Condition;
use super::measure_drill::{Measurement, Period};
use super::plan::{FULL_SHARE, PlannedStep, ramp_back};
use crate::formats::released::codec::write;
use crate::formats::{oldest, optional};
use crate::settings::SettingTarget;
use crate::{Revision, State};
use aws_lc_rs::digest::{SHA256, digest};
use gslb_model::limits::DRILL_REFUSALS_MAX;
use gslb_model::{AppId, Config, Pool, PoolId, RegionId};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Drill {
    /// The drill ID, which is never reused.
    pub id: u64,
    pub region: RegionId,
    /// The pool that the drill is limited to. `None` for all pools.
    pub pool: Option<PoolId>,
    pub owner: String,
    pub reason: String,
    pub schedule: Option<String>,
    /// Planned duration including both ramps, in ms.
    pub for_ms: u64,
    /// Planned duration of each ramp, in ms.
    pub ramp_ms: u64,
    pub abort_if: Option<Condition>,
    /// Start in cluster time (ms since 1970).
    pub started_ms: u64,
    pub started: Revision,
    /// Share of its normal traffic that the region currently receives, per mille.
    pub keep: u16,
    /// Whether traffic is ramping back up.
    pub is_returning: bool,
    /// The actor and reason, if the drill was stopped.
    pub stopped: Option<String>,
    pub ahead: Vec<PlannedStep>,
    pub taken: Vec<TakenStep>,
    /// Other regions that were already out of service in a pool when the drill started. They do not abort the drill.
    pub down_before: BTreeSet<(PoolId, RegionId)>,
    /// The commands that were refused by a drill or a safety rule while this drill ran. Only the first few are kept.
    pub refused: Vec<Refusal>,
    pub refused_more: u32,
    pub ended: Option<Ended>,
    /// Number of the audit record that holds the hash of this report. 0 while the drill is running.
    pub record: u64,
    /// Whether an admin started the drill with a safety override. Overload does not abort such a drill.
    pub overrules: bool,
    /// The app that the drill is limited to, with its pools in the region. Observers know no owners.
    #[serde(with = "optional")]
    pub app: Option<(AppId, Vec<PoolId>)>,
    /// See [`crate::settings::Origin`].
    #[serde(with = "optional")]
    pub is_protected: bool,
    /// Whether the report gets the answers that the nodes count. Drills that started before generation 20 do not.
    #[serde(with = "optional")]
    pub is_measured: bool,
    #[serde(with = "optional")]
    pub measurements: BTreeMap<Period, Measurement>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TakenStep {
    /// Share of its normal traffic that the region receives after this step, per mille.
    pub keep: u16,
    /// Time of the step in cluster time (ms since 1970).
    pub at_ms: u64,
    /// Revision at which the step was committed. A node's DNS answers reflect the step once the node serves this or a
    /// later revision.
    pub revision: Revision,
    /// The observed result of the step. `None` until the leader reports it.
    pub note: Option<Note>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Note {
    /// For each node ID, the delay in ms until that node's DNS answers reflected the step.
    pub served_ms: BTreeMap<u64, u32>,
    /// The forecast of each region's share of all answers, per mille.
    pub shares: BTreeMap<RegionId, u16>,
}

/// A change that was refused while a drill ran.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Refusal {
    /// Time of the refusal in cluster time (ms since 1970).
    pub at_ms: u64,
    pub actor: String,
    pub change: String,
    pub reason: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ended {
    pub how: End,
    pub reason: String,
    /// End of the drill in cluster time (ms since 1970).
    pub at_ms: u64,
    pub revision: Revision,
}

/// The outcome of a drill.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
pub enum End {
    Completed,
    Stopped,
    /// The drill ended early because of a problem.
    Aborted,
}

/// The phase of a drill.
///
/// ```text
///  ramping down --> holding --> returning --> ended
///        `--------------`-- stop --ramp --^     ^
///        `--------------`-------- stop, abort --'   (from any phase)
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Phase {
    /// Each step removes more of the region's traffic.
    RampingDown,
    /// The region receives no traffic.
    Holding,
    /// Each step restores some of the region's traffic.
    Returning,
    Ended,
}

impl fmt::Display for Phase {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::RampingDown => "ramping down",
            Self::Holding => "holding",
            Self::Returning => "returning",
            Self::Ended => "ended",
        })
    }
}

impl fmt::Display for End {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Completed => "completed",
            Self::Stopped => "stopped",
            Self::Aborted => "aborted",
        })
    }
}

impl Drill {
    /// Builds a drill with only the fields that affect answers, as observers receive it.
    pub fn minimal(id: u64, region: RegionId, pool: Option<PoolId>, keep: u16) -> Self {
        Self {
            id,
            region,
            pool,
            keep,
            owner: String::new(),
            reason: String::new(),
            schedule: None,
            for_ms: 0,
            ramp_ms: 0,
            abort_if: None,
            started_ms: 0,
            started: Revision::default(),
            is_returning: false,
            stopped: None,
            ahead: Vec::new(),
            taken: Vec::new(),
            down_before: BTreeSet::new(),
            refused: Vec::new(),
            refused_more: 0,
            ended: None,
            record: 0,
            overrules: false,
            app: None,
            is_protected: false,
            is_measured: false,
            measurements: BTreeMap::new(),
        }
    }

    pub fn phase(&self) -> Phase {
        match (&self.ended, self.is_returning, self.keep) {
            (Some(_), ..) => Phase::Ended,
            (None, true, _) => Phase::Returning,
            (None, false, 0) => Phase::Holding,
            (None, false, _) => Phase::RampingDown,
        }
    }

    /// Returns whether the drill applies to `region` in `pool`.
    pub fn applies_to(&self, pool: &PoolId, region: &RegionId) -> bool {
        self.region == *region && self.covers(pool)
    }

    pub fn covers(&self, pool: &PoolId) -> bool {
        self.pool.as_ref().is_none_or(|own| own == pool)
            && self.app.as_ref().is_none_or(|(_, all)| all.binary_search(pool).is_ok())
    }

    pub fn covers_all_pools(&self) -> bool {
        self.pool.is_none() && self.app.is_none()
    }

    /// Returns the pools with endpoints that the drill takes out.
    pub fn pools<'c>(&self, config: &'c Config) -> impl Iterator<Item = &'c Arc<Pool>> {
        config.pools.values().filter(|pool| self.covers(&pool.id) && pool.reaches(&self.region))
    }

    pub fn app_id(&self) -> Option<&AppId> {
        self.app.as_ref().map(|(id, _)| id)
    }

    /// Limits the drill to the pools that an app has in `state`.
    pub(crate) fn for_app(self, app: Option<&AppId>, state: &State) -> Self {
        Self { app: app.map(|id| (id.clone(), state.app_pools_in(id, &self.region))), ..self }
    }

    pub fn target(&self) -> SettingTarget {
        SettingTarget::in_region(&self.region, self.pool.as_ref(), self.app_id())
    }

    pub fn scope(&self) -> String {
        self.target().to_string()
    }

    /// Returns when the next step is due, in cluster time (ms since 1970).
    pub fn next_ms(&self) -> Option<u64> {
        self.ahead.first().map(|step| step.at_ms)
    }

    /// Returns the planned end in cluster time (ms since 1970).
    pub fn ends_ms(&self) -> Option<u64> {
        self.ahead.last().map(|step| step.at_ms)
    }

    /// Executes the latest step that is due, if any, and skips earlier missed steps.
    pub(super) fn advance(&mut self, now_ms: u64, revision: Revision) {
        let due = self.ahead.iter().take_while(|step| step.at_ms <= now_ms).count();
        let Some(step) = self.ahead.drain(..due).next_back() else { return };
        self.is_returning |= step.keep > self.keep;
        self.take(step.keep, now_ms, revision);
        if self.ahead.is_empty() {
            let (how, reason) = match self.stopped.clone() {
                Some(reason) => (End::Stopped, reason),
                None => (End::Completed, "as planned".to_owned()),
            };
            self.ended = Some(Ended { how, reason, at_ms: now_ms, revision });
        }
    }

    /// Stops the drill by ramping traffic back up.
    pub(super) fn turn_back(&mut self, reason: String, now_ms: u64) {
        self.ahead = ramp_back(now_ms, self.keep, self.ramp_ms);
        self.is_returning = true;
        self.stopped = Some(reason);
    }

    /// Ends the drill immediately and restores the region's full traffic from `revision` on.
    pub(super) fn end(&mut self, how: End, reason: String, now_ms: u64, revision: Revision) {
        self.ahead.clear();
        if self.keep != FULL_SHARE {
            self.take(FULL_SHARE, now_ms, revision);
        }
        self.ended = Some(Ended { how, reason, at_ms: now_ms, revision });
    }

    fn take(&mut self, keep: u16, at_ms: u64, revision: Revision) {
        self.keep = keep;
        self.taken.push(TakenStep { keep, at_ms, revision, note: None });
    }

    /// Adds a refusal to the report. Refusals beyond the limit are only counted.
    pub(super) fn note_refusal(&mut self, refusal: Refusal) {
        if self.refused.len() < DRILL_REFUSALS_MAX {
            self.refused.push(refusal);
        } else {
            self.refused_more = self.refused_more.saturating_add(1);
        }
    }

    /// Returns the hash of this report as recorded in the audit trail, which reveals any later modification.
    pub fn report_hash(&self) -> String {
        let unsealed = Self { record: 0, ..self.clone() };
        hash_report(&[b"gslb drill 1".to_vec(), oldest(&unsealed, write)].concat())
    }
}

/// Formats the SHA-256 hash of an encoded report for the audit trail.
pub(crate) fn hash_report(report: &[u8]) -> String {
    let hash = digest(&SHA256, report);
    let hex: String = hash.as_ref().iter().map(|byte| format!("{byte:02x}")).collect();
    format!("report sha256 {hex}")
}
