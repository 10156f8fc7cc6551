//! Alarms about the quorum: whether changes are accepted, and how many more voters may fail.

use super::Members;
use crate::context::consistency::QUORUM_AGE_MS_MAX;
use crate::context::finding::Finding;
use gslb_api::{CriticalSite, Miss};
use gslb_consensus::raft::RaftStatus;
use gslb_state::{Feature, Revision, State};

/// The alarm that is shown first on a node that was removed from the cluster. The node receives no more updates, so the
/// rest of its status is outdated.
pub(crate) const REMOVED: &str = "this node was removed from the cluster, so this status \
                                              is outdated: use another node (`servers` in ctl.toml), \
                                              and stop this one. To join again it needs empty directories";

/// Returns the sites whose loss would lose the quorum.
pub(crate) fn critical_sites(state: &State, raft: &RaftStatus) -> Vec<CriticalSite> {
    let voters = raft.members.iter().filter(|member| member.voter);
    CriticalSite::find(voters.map(|voter| state.sites.get(&voter.id).map_or("", String::as_str)))
}

/// The advice for an operator who cannot restore the quorum soon.
const WITHOUT_QUORUM: &str = "To move traffic meanwhile, add --emergency to drain, force, set-weight or clear. To \
                              continue with the reachable members alone:";

const EMERGENCY_ONLY: &str =
    "To move traffic meanwhile, add --emergency to drain, force, set-weight or clear";

/// The advice for a cluster that lost its quorum before it supported emergency changes and takeovers.
const WITHOUT_QUORUM_OR_UPGRADE: &str = "--emergency and cluster take-over are unavailable, because the upgrade to \
                                         version 0.4 has not finished. If the quorum cannot return, restore a backup";

impl Members<'_> {
    /// Returns an alarm if the cluster has no quorum, or if some voters are lost and the quorum is at risk.
    pub(crate) fn quorum(&self) -> Option<Finding> {
        let meanwhile = if self.has_state() {
            let exception = if self.supports_emergency() { " without --emergency" } else { "" };
            format!("changes are refused{exception}; {}", self.when_stale.describe())
        } else {
            "changes are refused, and this node has no data yet to answer DNS queries".to_owned()
        };
        let (lost, voters) = self.lost_voters();
        let finding = match self.raft.quorum_age_ms {
            _ if self.raft.leader.is_none() => {
                Some(self.recovery_advice(&lost, voters).after(format!("no leader: {meanwhile}.")))
            }
            Some(ms) if ms > QUORUM_AGE_MS_MAX => {
                let (seconds, advice) = (ms / 1_000, self.recovery_advice(&lost, voters));
                Some(advice.after(format!(
                    "no quorum for {seconds} s, as seen from this node: {meanwhile}."
                )))
            }
            None => {
                let advice = self.recovery_advice(&lost, voters);
                Some(advice.after(format!("no quorum since this node started: {meanwhile}.")))
            }
            _ if lost.is_empty() => None,
            _ => Some(self.margin(&lost, voters)),
        };
        let nodes = lost.iter().map(|id| self.name(*id).to_string()).collect();
        Some(Finding { nodes, ..finding? })
    }

    fn supports_emergency(&self) -> bool {
        self.generation.has(Feature::EmergencyChanges)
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
        reports.map(|it| it.id).collect()
    }

    /// Returns the advice if lost or unwritable disks prevent a quorum.
    fn disk_advice(&self, lost: &[u64], voters: usize) -> Option<Finding> {
        let (needed, reachable) = (voters / 2 + 1, voters - lost.len());
        let emptied = self.reports().filter(|it| it.is_stranger && lost.contains(&it.id));
        let emptied = Vec::from_iter(emptied.map(|it| it.id));
        if voters - emptied.len() < needed {
            return Some(Finding::with_command(WITHOUT_QUORUM, "cluster take-over --plan").after(format!(
                "A quorum needs {needed} of {voters} voters, but {} lost their data. Without a quorum, they cannot be \
                 readmitted; after a takeover, they join by themselves.",
                self.names(&emptied)
            )));
        }
        let unwritable = self.unwritable(lost);
        if reachable < needed && !unwritable.is_empty() {
            let step = match reachable {
                0 => EMERGENCY_ONLY.to_owned().into(),
                _ => Finding::with_command(WITHOUT_QUORUM, "cluster take-over --plan"),
            };
            let remedy = if reachable + unwritable.len() >= needed {
                ". Repair the disks, and the nodes continue by themselves".to_owned()
            } else {
                let others =
                    Vec::from_iter(lost.iter().copied().filter(|id| !unwritable.contains(id)));
                format!(
                    ", and {} cannot be reached. Start the nodes, and repair the disks",
                    self.names(&others)
                )
            };
            return Some(step.after(format!(
                "A quorum needs {needed} of {voters} voters, but {} cannot write to disk{remedy}.",
                self.names(&unwritable)
            )));
        }
        None
    }

    fn recovery_advice(&self, lost: &[u64], voters: usize) -> Finding {
        let (needed, reachable) = (voters / 2 + 1, voters - lost.len());
        if voters == 0 {
            return "This node has not joined: it waits until the other nodes reach it. Check that they run, and \
                    that its address in [raft] is the one that `gslbctl node add` was given. If all \
                    members have lost their data, restore a backup (docs/backup-and-upgrade.md)".to_owned().into();
        }
        if !self.other_side.is_empty() {
            return Finding::with_command(
                "The cluster is split, and this side has too few voters:",
                "cluster choose NODE --plan",
            );
        }
        if let Some(advice) = self.disk_advice(lost, voters) {
            return advice;
        }
        if let Some(leader) = self.leader_behind_broken_link() {
            let (leader, own_name) = (self.name(leader), self.name(self.raft.node_id));
            return Finding::from(format!(
                "{leader} still leads a quorum, but {own_name} cannot reach it. Make changes through {leader}, and \
                 check the network between the two nodes"
            ));
        }
        if reachable >= needed {
            return Finding::from(format!(
                "{reachable} of {voters} voters are reachable, so an election is in progress. If it takes \
                 longer than half a minute, look for errors in the logs of the nodes"
            ));
        }
        let (own_name, names) = (self.name(self.raft.node_id), self.names(lost));
        let meanwhile = if self.supports_emergency() {
            Finding::with_command(WITHOUT_QUORUM, "cluster take-over --plan")
        } else {
            WITHOUT_QUORUM_OR_UPGRADE.to_owned().into()
        };
        let fails_tls = |id: &u64| {
            self.reports()
                .any(|it| it.ways.get(id).is_some_and(|way| way.missed == Some(Miss::Distrust)))
        };
        let distrusted = Vec::from_iter(lost.iter().copied().filter(fails_tls));
        if !distrusted.is_empty() {
            return meanwhile.after(format!(
                "A quorum needs {needed} of {voters} voters; {own_name} reaches {reachable}, including itself. TLS \
                 fails with {}: check the clocks. If they are right, replace expired certificates with gslbctl node \
                 renew (docs/certificates.md).",
                self.names(&distrusted)
            ));
        }
        if lost.len() == 1 {
            return meanwhile.after(format!(
                "A quorum needs {needed} of {voters} voters; {own_name} reaches {reachable}, including itself. If \
                 {names} is running, check the network between the nodes. Otherwise start {names} again. If it \
                 has a new address, list that address as `peers` in [raft] of every node.toml, and restart the \
                 nodes."
            ));
        }
        meanwhile.after(format!(
            "A quorum needs {needed} of {voters} voters; {own_name} reaches {reachable}, including itself. If \
             {names} are running, {own_name} is cut off: check its network. Otherwise start them again. \
             If they have new addresses, list these as `peers` in [raft] of every node.toml, and restart \
             the nodes."
        ))
    }

    fn margin(&self, lost: &[u64], voters: usize) -> Finding {
        if voters - lost.len() < voters / 2 + 1 {
            // Too few voters seem reachable, although Raft still reports a quorum. Either Raft has not detected the
            // loss yet, or Raft reaches more voters than this node's heartbeats do.
            return self.recovery_advice(lost, voters).after("changes may be refused.");
        }
        let spare = (voters.saturating_sub(1) / 2).saturating_sub(lost.len());
        let (count, names) = (lost.len(), self.names(lost));
        let is_stranger = |id: &u64| self.reports().any(|it| it.id == *id && it.is_stranger);
        let unwritable = self.unwritable(lost);
        let needs_no_restart = lost.iter().all(|id| is_stranger(id) || unwritable.contains(id));
        let state =
            if unwritable == lost { "cannot write to disk" } else { "unreachable or stopped" };
        let lost = format!("{count} of {voters} voters {state}: {names}");
        Finding::from(match spare {
            0 if needs_no_restart => format!("{lost}. If one more fails, changes are refused"),
            0 => format!(
                "{lost}. If one more fails, changes are refused. Start it again, or add a node and run gslbctl \
                 node replace"
            ),
            more => format!("{lost}. {more} more can fail before changes are refused"),
        })
    }
}
