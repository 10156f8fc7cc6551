//! Clock faults: a system clock that is wrong and jumps.

use crate::scene::Scene;

/// Starts a node with its clock 400 days ahead, and then steps the clock to 400 days behind.
pub(crate) fn wrong(scene: &mut Scene<'_>) {
    let (node, (_, other)) = scene.roles();
    let (name, clock) = (scene.name(node), scene.cluster.directory().join("clock"));
    let set = |offset: &str| std::fs::write(&clock, offset).expect("the clock file can be written");
    set("+400d");
    scene.stop(node);
    scene.cluster.nodes[node].clock = Some(clock.clone());
    scene.start(node);
    scene.expect_warning(
        other,
        &[&format!("the clock of node {name} is"), "days", "ahead of", "Correct the clock"],
    );
    scene.wait_for_changes();
    set("-400d");
    scene.expect_warning(
        other,
        &[&format!("the clock of node {name} is"), "days", "behind", "Correct the clock"],
    );
    scene.wait_for_changes();
    scene.stop(node);
    scene.cluster.nodes[node].clock = None;
    scene.start(node);
}
