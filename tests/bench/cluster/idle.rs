//! Measures the CPU usage of idle nodes, which only exchange heartbeats.

use crate::figures::Figures;
use crate::lab;
use crate::options::Options;
use crate::time_used;

/// Number of learners that are added for the second measurement.
const LEARNERS: usize = 5;

/// Measures an idle cluster of three voters, first without and then with learners.
pub(crate) fn run(options: &Options, figures: &mut Figures) {
    let mut cluster = lab::three_voters("region");
    for learners in [0, LEARNERS] {
        for number in 0..learners {
            let name = format!("l{number}");
            cluster.add(&name, &lab::setup("region"));
            cluster.operator.run(&format!("node demote {name}"), &[]);
        }
        let leader = cluster.leader();
        let follower = (leader + 1) % 3;
        let ids = [leader, follower].map(|index| cluster.nodes[index].process().id());
        let [leader_cpu, follower_cpu] = time_used::percent(ids, options.seconds);
        figures.add(format!("idle leader with {learners} learners"), "% of a core", leader_cpu);
        figures.add(format!("idle follower with {learners} learners"), "% of a core", follower_cpu);
    }
}
