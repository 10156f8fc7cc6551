//! Builds the message that refuses a change. It states the cost, the budget, the objects that cause the cost, and the
//! remedy.

use gslb_budget::{Cost, Share, Stop, memory_headroom};
use gslb_model::Config;
use gslb_state::{RefusalCode, Reply};
use std::time::Duration;

use super::causes;
use super::causes::OBJECTS_NAMED;
use super::compare::{Comparison, FullBuild};
use super::runner::{LargeChange, Subject};
use crate::context::budget::ClusterBudget;

/// A build that exceeded the budget.
pub(super) struct Overrun {
    pub(super) stop: Stop,
    /// Memory that this node used before the build, in bytes.
    pub(super) in_use_bytes: u64,
    pub(super) cost: Cost,
}

impl Overrun {
    pub(super) fn refusal(
        &self,
        change: &LargeChange,
        budget: &ClusterBudget,
        comparison: &Comparison,
    ) -> Reply {
        let subject = &change.subject;
        let mut sentences = vec![format!("{subject} exceeds the budget: {}", self.excess(budget))];
        if let Some((active, next)) = &comparison.builds {
            let (next, active) = (served(next), served(active));
            sentences.push(format!("Its serving data would take {next}, against {active} now"));
        }
        let causes = self.causes(comparison, &change.next.config);
        if !causes.is_empty() {
            sentences.push(format!("Largest costs: {}", causes.join(", ")));
        }
        sentences.push(self.remedy(subject));
        Reply::refused(RefusalCode::Limit, sentences.join(". "))
    }

    fn excess(&self, budget: &ClusterBudget) -> String {
        let (in_use, peak) = (size(self.in_use_bytes), size(self.cost.peak_bytes));
        let needs = format!("building it takes at least {peak} beside the {in_use} in use");
        let allows = format!("{} allows {}", budget.memory_node, size(budget.memory_bytes));
        match self.stop {
            Stop::MemoryLimit => format!("{needs}, and {allows}"),
            Stop::OutOfMemory => format!(
                "{needs}; {allows}, but the trial was stopped earlier, because its node had no more memory (after the \
                 trial: {})",
                memory_headroom()
            ),
            Stop::CpuLimit => format!(
                "building it takes more than the {} of CPU time that {} allows",
                seconds(budget.cpu),
                budget.cpu_node
            ),
        }
    }

    /// Lists the objects whose cost grows most, compared with the active state if that state was built.
    fn causes(&self, comparison: &Comparison, config: &Config) -> Vec<String> {
        let builds = comparison.builds.as_ref();
        let cost = builds.map_or(&self.cost, |(_, next)| &next.cost);
        let is_by_time = self.stop == Stop::CpuLimit;
        let amount = |share: &Share| match is_by_time {
            true => share.time.as_micros().try_into().unwrap_or(u64::MAX),
            false => u64::try_from(share.bytes).unwrap_or(0),
        };
        // Add the cost of loading GeoIP files, which happens before the builds that are compared.
        let loaded =
            self.cost.objects.iter().filter(|(object, _)| !cost.objects.contains_key(*object));
        let growth = cost.objects.iter().chain(loaded).map(|(object, share)| {
            let before = builds.and_then(|(active, _)| active.cost.objects.get(object));
            (object.as_str(), amount(share).saturating_sub(before.map_or(0, amount)))
        });
        let growth = causes::ranked(growth, config);
        let line = |(object, amount): &(String, u64)| match is_by_time {
            true => format!("{object} ({})", seconds(Duration::from_micros(*amount))),
            false => format!("{object} ({})", size(*amount)),
        };
        let more = growth.len().saturating_sub(OBJECTS_NAMED);
        let more = (more > 0).then(|| format!("{more} more"));
        growth.iter().take(OBJECTS_NAMED).map(line).chain(more).collect()
    }

    fn remedy(&self, subject: &Subject) -> String {
        let raise = match self.stop {
            Stop::MemoryLimit => "Add memory or raise [budget] memory_mib in node.toml",
            Stop::OutOfMemory => "Add memory",
            Stop::CpuLimit => "Raise [budget] cpu in node.toml",
        };
        let command = match subject {
            Subject::Transfer(_) | Subject::Catalog(_) => "gslbctl zone retransfer ",
            Subject::Latency => return raise.to_owned(),
            Subject::Configuration | Subject::GeoIp(_) | Subject::Keys(_) => "",
        };
        format!("{raise}; an admin can force it with {command}--accept budget and --reason")
    }
}

fn served(build: &FullBuild) -> String {
    let bound = if build.stop.is_some() { "more than " } else { "" };
    format!("{bound}{}", size(build.served_bytes))
}

fn size(bytes: u64) -> String {
    match bytes {
        ..0x10_0000 => format!("{} KiB", bytes.div_ceil(1 << 10)),
        _ => format!("{:.1} MiB", bytes as f64 / f64::from(1 << 20)),
    }
}

fn seconds(time: Duration) -> String {
    format!("{:.2} s", time.as_secs_f64())
}
