//! Alarms about the quorum: whether changes are accepted, and how many more voters may fail.

use super::{Members, is_unheard_voter};
use crate::context::consistency::{QUORUM_AGE_MS_MAX, has_lost_quorum};
use crate::context::finding::Finding;
use gslb_api::{CriticalSite, Miss, WarningCode};
use gslb_consensus::raft::RaftStatus;
use gslb_state::{Revision, State};

/// Returns the only alarm of a node that was removed from the cluster, and therefore receives no more updates.
pub(super) fn removed_alarm() -> Finding {
    let problem = "this node was removed from the cluster, so this status is outdated";
    let advice = "Use another node (`servers` in ctl.toml), and stop this one. To join again it needs empty \
                  directories";
    Finding::warning(WarningCode::Node, "removed", problem).advice(advice).critical_if(true)
}

/// Returns the sites whose loss would lose the quorum.
pub(crate) fn critical_sites(state: &State, raft: &RaftStatus) -> Vec<CriticalSite> {
    let voters = raft.members.iter().filter(|member| member.voter);
    CriticalSite::find(voters.map(|voter| state.sites.get(&voter.id).map_or("", String::as_str)))
}

/// The consequence of a quorum without a margin.
pub(super) const NO_MARGIN: &str = "If one more fails, changes are refused";

const EMERGENCY: &str =
    "To move traffic meanwhile, add --emergency to drain, force, set-weight or clear";

/// The advice for a cluster that lost its quorum before it supported takeovers.
const WITHOUT_UPGRADE: &str = "A takeover is unavailable, because the upgrade to \
                               version 0.4 has not finished. If the quorum cannot return, restore a backup";

/// Why there is no quorum, and how to get it back.
struct Recovery {
    cause: String,
    advice: String,
    command: Option<&'static str>,
}

impl Recovery {
    fn new(cause: String, advice: String) -> Self {
        Self { cause, advice, command: None }
    }

    /// Returns a recovery that also offers emergency changes and a takeover, in case `remedy` takes too long.
    fn with_takeover(cause: String, remedy: &str) -> Self {
        let advice = format!("{remedy}. {EMERGENCY}. To continue with the reachable members alone");
        Self { cause, advice, command: Some("gslbctl cluster take-over --plan") }
    }
}

impl Members<'_> {
    /// Returns an alarm if the cluster has no quorum, or if some voters are lost and the quorum is at risk.
    pub(super) fn quorum(&self) -> Option<Finding> {
        let (lost, voters) = self.lost_voters();
        let alarm = match self.spare_voters() {
            // The alarm about each dead voter states the margin itself.
            Some(_) if lost.iter().all(|id| self.is_dead_voter(*id)) => return None,
            Some(spare) => self.margin_alarm(&lost, voters, spare),
            None => self.no_quorum_alarm(&lost, voters),
        };

        let mut unheard = self.nodes.iter().filter(|status| is_unheard_voter(status));
        let is_critical = has_lost_quorum(self.raft)
            || unheard.any(|status| !self.in_maintenance.contains(&status.node.id));
        Some(alarm.nodes(lost.iter().map(|id| self.name(*id))).critical_if(is_critical))
    }

    /// Returns how many more voters can fail before changes are refused, or `None` if there seems to be no quorum.
    pub(super) fn spare_voters(&self) -> Option<usize> {
        if has_lost_quorum(self.raft) {
            return None;
        }
        let (lost, voters) = self.lost_voters();
        (voters.saturating_sub(1) / 2).checked_sub(lost.len())
    }

    fn is_dead_voter(&self, id: u64) -> bool {
        self.status(id).is_some_and(is_unheard_voter) && !self.is_reached_by_peer(id)
    }

    fn no_quorum_alarm(&self, lost: &[u64], voters: usize) -> Finding {
        let Recovery { cause, advice, command } = self.recovery(lost, voters);
        let problem = format!("{}. {cause}", self.refusal());

        let alarm = Finding::warning(WarningCode::Node, "no_quorum", problem);
        match command {
            Some(command) => alarm.command(advice, command),
            None => alarm.advice(advice),
        }
    }

    /// Describes since when changes are refused, and what happens to DNS answers meanwhile.
    fn refusal(&self) -> String {
        let meanwhile = if self.has_state() {
            format!("changes are refused without --emergency; {}", self.when_stale.describe())
        } else {
            "changes are refused, and this node has no data yet to answer DNS queries".to_owned()
        };

        match self.raft.quorum_age_ms {
            _ if self.raft.leader.is_none() => format!("no leader: {meanwhile}"),
            None => format!("no quorum since this node started: {meanwhile}"),
            Some(ms) if ms > QUORUM_AGE_MS_MAX => {
                format!("no quorum for {} s, as seen from this node: {meanwhile}", ms / 1_000)
            }
            // Too few voters seem reachable, although Raft still reports a quorum. Either Raft has not detected the
            // loss yet, or Raft reaches more voters than this node's heartbeats do.
            Some(_) => "changes may be refused".to_owned(),
        }
    }

    /// Returns whether this node has any data from which to answer DNS queries. A node that never joined has no data.
    fn has_state(&self) -> bool {
        let own_report = self.reports().find(|report| report.id == self.raft.node_id);
        self.raft.applied_index > 0
            && own_report.is_none_or(|report| report.served > Revision::default())
    }

    /// Returns a leader that this node cannot reach, but that another node still reaches and follows.
    fn leader_behind_broken_link(&self) -> Option<u64> {
        self.reports().find_map(|report| {
            let leader = report.leader.filter(|id| !self.is_reachable(*id))?;
            let has_quorum = report.quorum_age_ms? <= QUORUM_AGE_MS_MAX;
            (has_quorum && report.ways.get(&leader)?.heard).then_some(leader)
        })
    }

    /// Returns the nodes among `lost` that run, but cannot write their logs.
    fn unwritable(&self, lost: &[u64]) -> Vec<u64> {
        let reports = self.reports().filter(|it| lost.contains(&it.id) && it.cannot_write());
        reports.map(|report| report.id).filter(|id| !self.is_too_old(*id)).collect()
    }

    /// Returns whether a node cannot read the cluster's log. That stops Raft just as a failed disk does.
    fn is_too_old(&self, id: u64) -> bool {
        self.reports().any(|report| report.id == id && report.reads_generation < self.generation)
    }

    fn recovery(&self, lost: &[u64], voters: usize) -> Recovery {
        if voters == 0 {
            let cause = "This node has not joined: it waits until the other nodes reach it";
            let advice = "Check that they run, and that its address in [raft] is the one with which it was added. \
                          If all members have lost their data, restore a backup (docs/backup-and-upgrade.md)";
            return Recovery::new(cause.to_owned(), advice.to_owned());
        }
        if !self.other_side.is_empty() {
            return Recovery {
                cause: "The cluster is split, and this side has too few voters".to_owned(),
                advice: "Choose the side that stays".to_owned(),
                command: Some("gslbctl cluster choose NODE --plan"),
            };
        }
        if let Some(recovery) = self.disk_recovery(lost, voters) {
            return recovery;
        }

        if let Some(leader) = self.leader_behind_broken_link() {
            let (leader, own_name) = (self.name(leader), self.name(self.raft.node_id));
            let cause = format!("{leader} still leads a quorum, but {own_name} cannot reach it");
            let advice = format!(
                "Make changes through {leader}, and check the network between the two nodes"
            );
            return Recovery::new(cause, advice);
        }

        let reachable = voters - lost.len();
        if reachable > voters / 2 {
            let cause = format!(
                "{reachable} of {voters} voters are reachable, so an election is in progress"
            );
            let advice =
                "If it takes longer than half a minute, look for errors in the logs of the nodes";
            return Recovery::new(cause, advice.to_owned());
        }
        self.network_recovery(lost, voters)
    }

    /// Returns the recovery if lost or unwritable disks prevent a quorum.
    fn disk_recovery(&self, lost: &[u64], voters: usize) -> Option<Recovery> {
        let (needed, reachable) = (voters / 2 + 1, voters - lost.len());
        let need = format!("A quorum needs {needed} of {voters} voters");

        let emptied = self.reports().filter(|it| it.is_stranger && lost.contains(&it.id));
        let emptied = Vec::from_iter(emptied.map(|it| it.id));
        if voters - emptied.len() < needed {
            let cause = format!("{need}, but {} lost their data", self.names(&emptied));
            let remedy = "Without a quorum, they cannot be readmitted; after a takeover, they join by themselves";
            return Some(Recovery::with_takeover(cause, remedy));
        }

        let unwritable = self.unwritable(lost);
        if reachable >= needed || unwritable.is_empty() {
            return None;
        }
        let mut cause = format!("{need}, but {} cannot write to disk", self.names(&unwritable));
        let remedy = if reachable + unwritable.len() >= needed {
            "Repair the disks, and the nodes continue by themselves"
        } else {
            let others = Vec::from_iter(lost.iter().copied().filter(|id| !unwritable.contains(id)));
            cause += &format!(", and {} cannot be reached", self.names(&others));
            "Start the nodes, and repair the disks"
        };
        Some(match reachable {
            0 => Recovery::new(cause, format!("{remedy}. {EMERGENCY}")),
            _ => Recovery::with_takeover(cause, remedy),
        })
    }

    /// Returns the recovery if this node reaches too few voters.
    fn network_recovery(&self, lost: &[u64], voters: usize) -> Recovery {
        let (needed, reachable) = (voters / 2 + 1, voters - lost.len());
        let (own_name, names) = (self.name(self.raft.node_id), self.names(lost));
        let cause = format!(
            "A quorum needs {needed} of {voters} voters; {own_name} reaches {reachable}, including itself"
        );

        let fails_tls = |id: &u64| {
            self.reports()
                .any(|it| it.ways.get(id).is_some_and(|way| way.missed == Some(Miss::Distrust)))
        };
        let distrusted = Vec::from_iter(lost.iter().copied().filter(fails_tls));
        let remedy = if !distrusted.is_empty() {
            format!(
                "TLS fails with {}: check the clocks. If they are right, replace expired certificates with \
                 `node renew` (docs/certificates.md)",
                self.names(&distrusted)
            )
        } else if lost.len() == 1 {
            format!(
                "If {names} is running, check the network between the nodes. Otherwise start {names} again. If it \
                 has a new address, list that address as `peers` in [raft] of every node.toml, and restart the nodes"
            )
        } else {
            format!(
                "If {names} are running, {own_name} is cut off: check its network. Otherwise start them again. If \
                 they have new addresses, list these as `peers` in [raft] of every node.toml, and restart the nodes"
            )
        };

        if self.supports_takeover {
            Recovery::with_takeover(cause, &remedy)
        } else {
            Recovery::new(cause, format!("{remedy}. {WITHOUT_UPGRADE}"))
        }
    }

    /// Returns the alarm about lost voters while there is a quorum. The other alarms about these nodes have the advice.
    fn margin_alarm(&self, lost: &[u64], voters: usize, spare: usize) -> Finding {
        let condition = if self.unwritable(lost) == lost {
            "cannot write to disk"
        } else if lost.iter().all(|id| self.is_too_old(*id)) {
            "must be upgraded"
        } else {
            "unreachable or stopped"
        };
        let margin = match spare {
            0 => NO_MARGIN.to_owned(),
            more => format!("{more} more can fail before changes are refused"),
        };

        let (count, names) = (lost.len(), self.names(lost));
        let problem = format!("{count} of {voters} voters {condition}: {names}. {margin}");
        Finding::warning(WarningCode::Node, "voters_lost", problem)
    }
}
