//! Compares what the plans have drawn with the fields, filters and commands in the source, and with the manual.

use super::judge::Exception;
use super::run::Run;
use gslb_data_path::compile::Reason;
use gslb_state::Command;
use gslb_tools::tree;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::mem::{Discriminant, discriminant};

/// The types whose fields or variants affect steering, by their file in the `model` crate.
const TYPES: [(&str, &str); 11] = [
    ("traffic/region", "struct Region"),
    ("traffic/pool", "struct Pool"),
    ("traffic/endpoint", "struct Endpoint"),
    ("traffic/policy", "struct Policy"),
    ("traffic/all_down", "enum AllDown"),
    ("traffic/all_down", "enum Fallback"),
    ("traffic/steered", "struct SteeredName"),
    ("traffic/pool_entry", "struct PoolEntry"),
    ("filter/table", "enum Filter"),
    ("filter/failover", "struct Failover"),
    ("filter/failover", "struct FailoverTier"),
];

/// The fields, variants and commands that no plan draws, with the reason.
const EXEMPT: [(&str, &str); 16] = [
    ("ttl ttl_min records", "They change no address."),
    ("probe", "It only changes the verdicts, which the plans draw."),
    (
        "clients_per_answer limits",
        "They only change the shares of `SetLoadShedding`, which the plans draw.",
    ),
    (
        "Asn SubnetOrder PutMeasured UseMeasured HoldLatency RollOutPlaces UsePlaces",
        "They only rank regions.",
    ),
    ("expect", "The model of elections draws it."),
    (
        "DateFailures",
        "Only the few plans in which the quorum returns to a failure send it. An example covers it.",
    ),
    (
        "PutCnameTargets",
        "It only fails endpoints without a monitor. The tests of the data path cover them.",
    ),
    ("PutServerShares", "The model of one pool draws it."),
    (
        "OverrideAddresses OverrideApp RestoreOverrides",
        "They store the same overrides as `SetOverride`. The model of teams draws the last two.",
    ),
    ("ReportHealth ReportFailures", "They are older forms of `ReportProbes`."),
    ("StageChunk PutStaged ConfirmConfig", "They have the effect of `PutConfig`, or none."),
    (
        "SetSchedule AbortDrill NoteDrill MeasureDrill",
        "They start, stop or describe ordinary drills.",
    ),
    (
        "ReportAnnouncer SetSiteRoute StartSiteDrill",
        "Anycast chooses the node, and changes no answer.",
    ),
    (
        "RaiseSerials AdvanceSerials PutTransfer NoteRefresh HoldTransfer NoteTransferLoss Retransfer AcceptTransfer",
        "They change only static zones.",
    ),
    (
        "ReportBudget QueueMessages NoteDelivery NotePerson NoteCredentials NoteClockLead AcknowledgeEmergency",
        "They change no answer.",
    ),
    ("EndSignIn", "It changes no answer."),
];

#[derive(Default)]
pub struct Coverage {
    /// Up to two values of each field or variant.
    values: BTreeMap<String, Vec<Value>>,
    commands: HashMap<Discriminant<Command>, String>,
    /// The number of plans that needed each exception.
    exceptions: BTreeMap<Exception, usize>,
    names: usize,
    compared_names: usize,
    held_clients: usize,
    reasons: BTreeSet<Reason>,
}

fn read(path: &str) -> String {
    std::fs::read_to_string(tree::root().join(path)).unwrap()
}

impl std::fmt::Display for Coverage {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { names, compared_names, held_clients, exceptions, .. } = self;
        write!(
            f,
            "{names} names; {compared_names} compared with and without a quorum; {held_clients} held answers; \
             plans with each exception: {exceptions:?}"
        )
    }
}

impl Coverage {
    pub fn add(&mut self, run: &Run) {
        let config = &run.world.config;
        self.add_value(&serde_json::json!([
            config.regions,
            config.pools,
            config.policies,
            config.names
        ]));
        for command in &run.world.nodes.commands {
            self.commands.entry(discriminant(command)).or_insert_with(|| format!("{command:?}"));
        }
        run.exceptions.iter().for_each(|it| *self.exceptions.entry(*it).or_default() += 1);
        self.names += run.names().count();
        self.compared_names += run.compared_names;
        self.held_clients += run.held_clients;
        self.reasons.extend(&run.reasons);
    }

    fn add_value(&mut self, value: &Value) {
        if let Some(variant) = value.as_str() {
            self.values.entry(variant.to_owned()).or_default();
        }
        value.as_array().into_iter().flatten().for_each(|it| self.add_value(it));
        for (key, field) in value.as_object().into_iter().flatten() {
            let known = self.values.entry(key.clone()).or_default();
            if known.len() < 2 && !known.contains(field) {
                known.push(field.clone());
            }
            self.add_value(field);
        }
    }

    /// Asserts that the plans have drawn everything except the `rare` commands, which need hundreds of seeds.
    pub fn assert_all_drawn(&self, rare: &[&str]) {
        let mut missing = Vec::new();
        for (file, item) in TYPES {
            let source = read(&format!("gslb-consensus/model/src/{file}.rs"));
            let body = source
                .split_once(&format!("pub {item} {{"))
                .unwrap()
                .1
                .split_once("\n}")
                .unwrap()
                .0;
            let mut needed = 2;
            for line in
                body.lines().map(str::trim).filter(|it| !it.is_empty() && !it.starts_with('/'))
            {
                if line.starts_with('#') {
                    // A field that is serialized only if it is set needs one value, and any other field needs two.
                    needed -= usize::from(line.contains("skip_serializing_if"));
                    continue;
                }
                let name = line.trim_start_matches("pub ").split([':', '(', ',']).next().unwrap();
                let is_drawn = self
                    .values
                    .get(name)
                    .is_some_and(|it| item.starts_with("enum") || it.len() >= needed);
                missing.extend((!is_drawn).then(|| name.to_owned()));
                needed = 2;
            }
        }
        for line in read("gslb-consensus/state/src/command/table.rs").lines() {
            if let Some((_, rest)) = line.split_once(" = ")
                && [": STEERING", ": OPERATING", ": REPORT"].iter().any(|it| rest.contains(it))
                && !self.commands.values().any(|it| it.split('(').next() == rest.split('(').next())
            {
                missing.extend(rest.split('(').next().map(str::to_owned));
            }
        }
        missing
            .retain(|name| !EXEMPT.iter().any(|(names, _)| names.split(' ').any(|it| it == name)));
        missing.retain(|name| !rare.contains(&name.as_str()));
        assert!(
            missing.is_empty(),
            "draw these in plan.rs, or exempt them with a reason: {missing:?}"
        );
    }

    pub fn assert_all_exceptions_used(&self) {
        assert!(self.reasons.len() >= 10, "the moves have too few reasons: {:?}", self.reasons);

        let manual = read("docs/behaviour.md");
        let rows = manual
            .split_once("| exception |")
            .unwrap()
            .1
            .lines()
            .skip(2)
            .take_while(|it| it.starts_with('|'));
        let listed =
            Vec::from_iter(rows.map(|row| row.split('|').nth(1).unwrap().replace(' ', "")));
        assert_eq!(
            listed,
            Vec::from_iter(self.exceptions.keys().map(|it| format!("{it:?}").to_lowercase()))
        );
    }
}
