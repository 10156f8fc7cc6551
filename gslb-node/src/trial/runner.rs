//! Runs trial builds for large changes, and stores the refusals that `status` reports. A trial builds a change within a
//! memory and CPU budget before the change is committed.
//!
//! The leader runs the trials of configurations and zone transfers before it appends them to its log. The trials of
//! other changes, and of all previews, run in this module on the proposing node. That node has the GeoIP files, and no
//! forwarded command has to wait for a trial.

use super::Trials;
use crate::context::budget::run_low_priority;
use crate::context::finding::Finding;
use crate::context::reports::reachable_reports;
use crate::context::{ApiError, Context, Result};
use crate::geoip::Geoip;
use geo::PlaceTable;
use gslb_api::{ErrorCode, NodeStatus, WarningCode};
use gslb_consensus::raft::Role;
use gslb_model::DnsName;
use gslb_model::latency;
use gslb_state::dnssec::ChangeAlgorithm;
use gslb_state::history::{AppliedConfig, Revert, RevertTarget};
use gslb_state::safety::Risk;
use gslb_state::{Command, Proposal, State};
use parking_lot::{Mutex, MutexGuard};
use std::collections::BTreeMap;
use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// Minimum time before the leader retries one of its own refused changes, such as a scheduled key change.
const RETRY_AFTER: Duration = Duration::from_secs(600);
/// How long `status` reports a refused change. This is longer than the retry delay, so a change that keeps being
/// refused stays in the report.
const REPORTED_FOR: Duration = Duration::from_secs(900);
const REPORTED_MAX: usize = 5;

const FAILED: &str = "the trial of the change failed, and nothing was changed: see the node's log";
const FORCE_LATENCY: &str =
    "; an admin can force it with gslbctl latency resume --accept budget and --reason";

pub(crate) struct LargeChange {
    pub(crate) subject: Subject,
    pub(crate) before: State,
    /// The state once the change is active.
    pub(crate) next: State,
    pub(crate) purpose: Purpose,
    /// Whether the change is accepted even if it exceeds the budget. This is true for rollbacks, and if an admin
    /// overrides the safety checks. An exempt change is still refused if it cannot be served.
    pub(crate) is_exempt: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Subject {
    Configuration,
    /// New GeoIP data, with the paths of its files on this node. Empty if each node is to use its own files.
    GeoIp(Vec<PathBuf>),
    Latency,
    Keys(DnsName),
    Transfer(DnsName),
    Catalog(DnsName),
}

impl Subject {
    /// Returns the part of a finding's ID that names the change.
    fn id(&self) -> String {
        match self {
            Self::Configuration => "configuration".to_owned(),
            Self::GeoIp(_) => "geoip".to_owned(),
            Self::Latency => "latency".to_owned(),
            Self::Keys(zone) => format!("keys:{zone}"),
            Self::Transfer(zone) => format!("transfer:{zone}"),
            Self::Catalog(zone) => format!("catalog:{zone}"),
        }
    }
}

impl fmt::Display for Subject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Configuration => f.write_str("this configuration"),
            Self::GeoIp(_) => f.write_str("this GeoIP data"),
            Self::Latency => f.write_str("the new latency table"),
            Self::Keys(zone) => write!(f, "signing the zone {zone}"),
            Self::Transfer(_) => f.write_str("this zone"),
            Self::Catalog(_) => f.write_str("this catalog"),
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// The change will be committed, so the results of the trial build are kept for serving.
    Commit,
    Preview,
}

impl LargeChange {
    /// Returns the change that an apply or undo makes, or `None` if the configuration stays the same.
    pub(crate) fn from_config_change(
        before: &State,
        next: State,
        proposal: &Proposal,
        purpose: Purpose,
    ) -> Option<Self> {
        let is_rollback = match &proposal.command {
            Command::Revert(Revert { to: RevertTarget::At(_), .. }) => true,
            Command::Revert(undo) => replacing_apply(before, undo.to).is_some(),
            _ => false,
        };
        (!Arc::ptr_eq(&before.config, &next.config)).then(|| Self {
            subject: Subject::Configuration,
            before: before.clone(),
            next,
            purpose,
            is_exempt: is_rollback || proposal.accepts(Risk::Budget),
        })
    }
}

/// Finds the configuration that `past` restores, and returns the `apply` that replaced it. Returns `None` if that
/// configuration was never served.
fn replacing_apply(state: &State, past: RevertTarget) -> Option<&AppliedConfig> {
    let applied = &state.applied;
    match past {
        RevertTarget::At(revision) => applied.iter().find(|later| later.revision > revision),
        // An undo only restores a previously served configuration if it undoes the newest `apply`. Undoing an older
        // `apply` alone produces a configuration that never existed.
        RevertTarget::Undo(revision) => {
            let newest = [applied.iter().next_back(), applied.newest_in_effect()];
            newest.into_iter().flatten().find(|newest| newest.revision == revision)
        }
    }
}

/// Returns a warning if the configuration that a rollback restores may need more memory than when it was last served.
/// That is the case if the GeoIP data has changed or a zone was signed since then.
pub(crate) fn rollback_warning(state: &State, past: RevertTarget) -> Option<String> {
    let replaced_ms = replacing_apply(state, past)?.at_ms;
    let cause = if state.places.active.at_ms > replaced_ms {
        "the GeoIP data has changed"
    } else if state.dnssec.values().any(|signed| signed.since_ms > replaced_ms) {
        "a zone was signed"
    } else {
        return None;
    };
    Some(format!(
        "{cause} since this configuration was served, so it may need more memory now. The budget does not apply to a \
         rollback: check gslbctl status afterwards"
    ))
}

/// The leader's own changes, such as scheduled key changes, that a trial build refused. Each entry has the reason and
/// the time of the refusal.
#[derive(Default)]
pub(crate) struct Refusals(Mutex<BTreeMap<Subject, (String, Instant)>>);

impl Refusals {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<Subject, (String, Instant)>> {
        self.0.lock()
    }

    /// Returns whether the change was refused too recently to be tried again.
    pub(crate) fn is_recent(&self, subject: &Subject) -> bool {
        self.lock().get(subject).is_some_and(|(_, at)| at.elapsed() < RETRY_AFTER)
    }

    /// Records whether the last transfer of a zone was refused for its size.
    pub(crate) fn record_transfer(&self, apex: &DnsName, refusal: Option<&str>) {
        let subject = Subject::Transfer(apex.clone());
        match refusal {
            Some(reason) => self.lock().insert(subject, (reason.to_owned(), Instant::now())),
            None => self.lock().remove(&subject),
        };
    }

    /// Returns the ID of the subject and the reason for each refusal that `status` shows. Refused zone transfers are
    /// left out, because they are reported with their zones.
    fn reported(&self) -> Vec<(String, String)> {
        let mut all = self.lock();
        all.retain(|_, (_, at)| at.elapsed() < REPORTED_FOR);
        let own = all.iter().filter(|(subject, _)| !matches!(subject, Subject::Transfer(_)));
        own.take(REPORTED_MAX)
            .map(|(subject, (reason, _))| (subject.id(), reason.clone()))
            .collect()
    }

    /// Records the result of a trial, and returns whether the change passed.
    fn record(&self, subject: Subject, result: Result<()>) -> bool {
        let Err(error) = result else {
            self.lock().remove(&subject);
            return true;
        };
        tracing::warn!(reason = error.message(), "a change by the leader was refused");
        self.lock().insert(subject, (error.body.message, Instant::now()));
        false
    }
}

/// The time at which an admin allowed the next latency table to exceed the memory and CPU budget.
#[derive(Default)]
pub(crate) struct LatencyOverride(Mutex<Option<Instant>>);

impl LatencyOverride {
    pub(crate) fn grant(&self) {
        *self.0.lock() = Some(Instant::now());
    }

    /// Removes the admin's override of the budget, and returns whether it was still valid. The override expires,
    /// because this node may have lost leadership since the override was granted.
    pub(crate) fn take(&self) -> bool {
        let granted = self.0.lock().take();
        granted.is_some_and(|at| at.elapsed() < RETRY_AFTER)
    }
}

pub(super) fn refusal_warnings(nodes: &[NodeStatus]) -> Vec<Finding> {
    let mut warnings = Vec::new();
    for report in reachable_reports(nodes) {
        for (reason, subject) in report.refused_changes.iter().zip(&report.refused_subjects) {
            let warning = Finding::warning(WarningCode::OverBudget, "refused", reason);
            warnings.push(warning.object(format!("{}:{subject}", report.name)));
        }
    }
    warnings
}

fn signed_zone(command: &Command) -> Option<&DnsName> {
    match command {
        Command::SignZone(sign) => Some(&sign.zone),
        Command::StartRollover(start) | Command::ChangeAlgorithm(ChangeAlgorithm(start)) => {
            Some(&start.zone)
        }
        Command::SetZoneSigning(set) => Some(&set.zone),
        Command::HideNames(hide) => Some(&hide.zone),
        _ => None,
    }
}

/// Runs trial builds of the changes that this node proposes or previews.
pub(crate) struct TrialRunner {
    context: Arc<Context>,
    geoip: Arc<Geoip>,
    pub(crate) trials: Arc<Trials>,
    pub(crate) refusals: Refusals,
}

impl TrialRunner {
    /// Creates the runner, and makes `trials` use the cluster's budget from now on.
    pub(crate) fn new(context: Arc<Context>, geoip: Arc<Geoip>, trials: Arc<Trials>) -> Self {
        trials.context.get_or_init(|| Arc::clone(&context));
        Self { context, geoip, trials, refusals: Refusals::default() }
    }

    /// Returns the ID of the subject and the reason for each of the leader's own changes that was refused.
    pub(crate) fn refused_changes(&self) -> Vec<(String, String)> {
        if self.context.cluster.status().role != Role::Leader {
            return Vec::new();
        }
        self.refusals.reported()
    }

    /// Runs a trial build of a GeoIP rollout or a key change. Other commands pass without a trial. Returns the
    /// GeoIP data that the trial has used.
    pub(crate) async fn try_command(
        &self,
        proposal: &Proposal,
        purpose: Purpose,
    ) -> Result<Option<Arc<PlaceTable>>> {
        let (before, command) = (self.context.cluster.state(), &proposal.command);
        // Skip the trial build if the state machine would refuse the command. The command gets its usual refusal when
        // it is proposed.
        let tried = || before.dry_run(proposal).ok();
        let (subject, next) = match (command, signed_zone(command)) {
            (Command::RollOutPlaces(roll_out), _) => {
                let files = &roll_out.files;
                let Some(mut next) = tried() else { return Ok(None) };
                Arc::make_mut(&mut next.places).active.files.clone_from(files);
                (Subject::GeoIp(self.geoip.geoip_paths(files).await?), next)
            }
            (_, Some(zone)) => {
                let Some(next) = tried() else { return Ok(None) };
                (Subject::Keys(zone.clone()), next)
            }
            _ => return Ok(None),
        };
        let (before, is_exempt) = (State::clone(&before), proposal.accepts(Risk::Budget));
        let table = self
            .try_change(LargeChange { subject: subject.clone(), before, next, purpose, is_exempt })
            .await?;
        if purpose == Purpose::Commit {
            self.refusals.lock().remove(&subject);
        }
        Ok(table)
    }

    /// Runs a trial build of a scheduled key change, and returns whether the change may be proposed.
    pub(crate) async fn try_scheduled_keys(&self, command: &Command) -> bool {
        let Some(subject) = signed_zone(command).cloned().map(Subject::Keys) else { return true };
        !self.refusals.is_recent(&subject)
            && self
                .refusals
                .record(subject, self.try_command(&command.into(), Purpose::Commit).await.map(drop))
    }

    /// Runs a trial build of a new latency table, and returns whether the table may be proposed.
    pub(crate) async fn try_latency(
        &self,
        measured: &Arc<latency::Measured>,
        is_exempt: bool,
    ) -> bool {
        let before = State::clone(&self.context.cluster.state());
        let mut next = before.clone();
        Arc::make_mut(&mut next.latency).measured = Arc::clone(measured);
        let (subject, purpose) = (Subject::Latency, Purpose::Commit);
        let mut result = self
            .try_change(LargeChange { subject, before, next, purpose, is_exempt })
            .await
            .map(drop);
        if let Err(error) = &mut result
            && error.body.code == ErrorCode::Limit
        {
            error.body.message.push_str(FORCE_LATENCY);
        }
        self.refusals.record(Subject::Latency, result)
    }

    pub(crate) async fn try_change(&self, change: LargeChange) -> Result<Option<Arc<PlaceTable>>> {
        // Run previews one at a time, because users of every role may request them. Real changes do not wait for
        // previews.
        let turn = match change.purpose {
            Purpose::Preview => {
                Some(self.context.queues.turn("trials for previews".to_owned()).await)
            }
            Purpose::Commit => None,
        };
        let trials = Arc::clone(&self.trials);
        let check = move || {
            let _turn = turn;
            trials.check_and_load(&change)
        };
        run_low_priority(FAILED, check).await?.map_err(ApiError::from)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use gslb_api::{NodeLine, NodeReport};

    #[test]
    fn refusal_keeps_its_id_when_an_earlier_one_ends() {
        let refusals = Refusals::default();
        let last_object = || {
            let (refused_subjects, refused_changes) = refusals.reported().into_iter().unzip();
            let name = "n1".to_owned();
            let report =
                NodeReport { name, refused_changes, refused_subjects, ..NodeReport::default() };
            let node = NodeLine::default();
            let status = NodeStatus { node, heard: true, heard_ms_ago: None, report: Some(report) };
            refusal_warnings(&[status]).pop().unwrap().subject.object.unwrap()
        };
        for subject in [Subject::Latency, Subject::Keys("a.example.".parse().unwrap())] {
            refusals.record(subject, Err(ApiError::conflict("too large")));
        }
        assert_eq!(last_object(), "n1:keys:a.example.");

        refusals.record(Subject::Latency, Ok(()));
        assert_eq!(last_object(), "n1:keys:a.example.");
    }
}
