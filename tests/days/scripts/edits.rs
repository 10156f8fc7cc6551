//! Edits that harm nobody. Each must be accepted without `--accept`, and change no answer.

use crate::lab::Lab;
use crate::recipe::{self, Recipe};
use crate::rows::Variant;
use crate::screens::Problem;
use crate::verdict::{Aspect, WHOLE_CLUSTER};
use std::time::Duration;

/// Long enough for an endpoint to fail that has lost its probes or its heartbeats.
const AFTERMATH: Duration = Duration::from_secs(12);

pub(crate) fn run(lab: &mut Lab) {
    // A name is protected only once it counts as being in use.
    lab.clients.watch(Duration::from_secs(5));
    edit_every_row(lab, "a shorter timeout", shorten_timeout);

    edit_every_row(lab, "a renamed endpoint", rename_first_endpoint);
    for recipe in &mut lab.recipes {
        let id = recipe.endpoints().next().unwrap()["id"].as_str().unwrap().to_owned();
        lab.machines.rename(&lab.cluster, &lab.hosts, &recipe.servers[0], &id);
    }
    lab.clients.watch(AFTERMATH);

    apply_export(lab, "");
    for recipe in lab.recipes.iter().filter(|recipe| recipe.row.variant == Variant::App) {
        apply_export(lab, &format!("--app {}", recipe.row.id));
    }
    lab.require(|| lab.warnings_and_incidents());
}

fn shorten_timeout(recipe: &mut Recipe) {
    for monitor in recipe.tables("monitors") {
        // A heartbeat has no timeout, but it has to arrive within some intervals.
        let (field, ms) =
            if monitor.contains_key("timeout") { ("timeout", 1_800) } else { ("interval", 2_800) };
        monitor[field] = recipe::scaled_time(ms);
    }
}

fn rename_first_endpoint(recipe: &mut Recipe) {
    let endpoint = recipe.endpoints().next().unwrap();
    endpoint["id"] = format!("{}-new", endpoint["id"].as_str().unwrap()).into();
}

/// Applies an edit to all rows. A row that a refusal names fails, and keeps its previous file.
fn edit_every_row(lab: &mut Lab, what: &str, edit: fn(&mut Recipe)) {
    let previous = lab.recipes.clone();
    lab.recipes.iter_mut().for_each(edit);

    // The main file comes last, so that no other apply delays the new heartbeats.
    for (position, old) in previous.iter().enumerate() {
        let Some(file) = lab.recipes[position].app_file() else { continue };
        if let Err(refusal) = apply(lab, &format!("--app {}", old.row.id), &file) {
            lab.verdict.fail(old.row.id, Aspect::Refusal, format!("{what}: {refusal}"));
            lab.recipes[position] = old.clone();
        }
    }

    while let Err(refusal) = apply(lab, "", &recipe::main_file(&lab.recipes)) {
        let mut has_reverted = false;
        for (recipe, old) in lab.recipes.iter_mut().zip(&previous) {
            if old.row.is_named_in(&refusal) && recipe.file != old.file {
                lab.verdict.fail(old.row.id, Aspect::Refusal, format!("{what}: {refusal}"));
                *recipe = old.clone();
                has_reverted = true;
            }
        }
        assert!(has_reverted, "row {WHOLE_CLUSTER}: {what} is refused: {refusal}");
    }
}

fn apply_export(lab: &Lab, flags: &str) {
    let exported = lab.run(&format!("export {flags}")).out;
    if let Err(refusal) = apply(lab, flags, &exported) {
        lab.record(Problem::for_rows_in(&format!("export and apply: {refusal}"), Aspect::Refusal));
    }
}

/// Applies a file, and returns the error message if the file is refused.
fn apply(lab: &Lab, flags: &str, text: &str) -> Result<(), String> {
    let file = lab.cluster.write("edited.toml", text);
    let output =
        lab.cluster.operator.attempt(&format!("apply {flags} --wait --timeout 60s -f"), &[&file]);
    if output.code == 0 { Ok(()) } else { Err(output.err) }
}
