//! Draws configurations and changes.

use gslb_state::State;
use gslb_test_traffic::TrafficFile;
use jiff::Timestamp;
use serde_json::{Value, json};

/// The delay between a new schedule and its first drill, in ms.
pub(super) const SCHEDULE_DELAY_MS: u64 = 120_000;

pub(super) struct Dice(pub(super) u64);

impl Dice {
    pub(super) fn pick<T: Copy>(&mut self, from: &[T]) -> T {
        self.0 =
            self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        from[(self.0 >> 33) as usize % from.len()]
    }

    fn below(&mut self, end: usize) -> usize {
        self.pick(&Vec::from_iter(0..end))
    }

    fn region(&mut self) -> &'static str {
        self.pick(&["fra", "iad", "sin"])
    }
}

#[derive(Debug)]
pub(super) enum Change {
    Apply(String),
    /// An undo or a restore, with the end of its path.
    Revert(String),
    /// The body for `/v1/changes`.
    Single(Value),
    /// Like `Single`, but served without a commit.
    Emergency(Value),
}

pub(super) fn traffic_file(dice: &mut Dice) -> String {
    let mut file = TrafficFile::default();
    file.zone("g.example").records("@ 60 SOA ns h 1 2 3 4 5\n@ 60 NS ns.example.\n");
    file.region("fra");
    file.region("iad").value("capacity", dice.pick(&[20, 100, 100]));
    file.region("sin").value("weight", dice.pick(&[0, 0, 100]));
    file.monitor("m", "push");
    let pool = dice.pick(&["web", "web", "renamed"]);
    file.pool(pool).monitor("m");
    for (region, host) in [("fra", 1), ("iad", 2), ("sin", 3)] {
        let network = if dice.below(8) == 0 { "10.0.0" } else { "192.0.2" };
        file.endpoint(format!("{region}-{}", dice.pick(&[1, 1, 2])), region)
            .address(format!("{network}.{host}"));
    }
    file.policy("p").string("all_down", dice.pick(&["all", "nodata", "servfail"]));
    match dice.pick(&[None, Some(false), Some(true), Some(true)]) {
        None => _ = file.filter("weighted"),
        Some(is_manual) => {
            let filter = file
                .filter("failover")
                .strings("order", dice.pick(&[["fra", "iad"], ["iad", "fra"]]));
            if is_manual {
                filter.string("resume", "manual");
            }
        }
    }
    let name = dice.pick(&["www", "www", "www", "www", "www", "old", "*", "*"]);
    file.name(format!("{name}.g.example"), pool).policy("p");
    file.finish()
}

pub(super) fn change(dice: &mut Dice, state: &State) -> Change {
    let name = dice.pick(&["a", "b"]);
    let (kind, fields) = match dice.below(26) {
        0..5 => return Change::Apply(traffic_file(dice)),
        5 | 6 => {
            let at = state.index.saturating_sub(dice.pick(&[0, 0, 1, 2, 5]));
            return Change::Revert(format!("{at}/{}", dice.pick(&["undo", "undo", "restore"])));
        }
        7..15 => runtime_setting(dice),
        15 => ("resume", json!({ "region": dice.region() })),
        16 => ("drill", drill(dice)),
        17 => ("stop_drill", json!({ "id": state.drills.last_id })),
        18 => ("remove_rule", json!({ "name": name })),
        19 => {
            let rules = [
                "at-least 2 of fra,iad,sin",
                "never-together fra,iad",
                "max-weight-step 60",
                "freeze 1/9999999999999",
            ];
            ("rule", json!({ "name": name, "rule": dice.pick(&rules) }))
        }
        20 | 21 => {
            let due = Timestamp::from_millisecond((state.time_ms + SCHEDULE_DELAY_MS) as i64);
            let mut fields = drill(dice);
            fields["name"] = name.into();
            fields["at"] = due.unwrap().strftime("%a %H:%M").to_string().to_lowercase().into();
            ("schedule", fields)
        }
        22 => ("remove_schedule", json!({ "name": name })),
        23 | 24 => {
            let (rtype, data) = dice.pick(&[("TXT", "x"), ("TXT", "x"), ("A", "192.0.2.9")]);
            ("record", json!({ "name": owner(dice), "type": rtype, "data": [data] }))
        }
        _ => ("remove_record", json!({ "name": owner(dice) })),
    };
    Change::Single(request(kind, fields))
}

pub(super) fn emergency_change(dice: &mut Dice) -> Change {
    let (kind, mut fields) = runtime_setting(dice);
    fields["emergency"] = true.into();
    if fields["weight"].is_number() {
        fields["for"] = "1h".into();
    }
    Change::Emergency(request(kind, fields))
}

pub(super) fn request(kind: &str, mut fields: Value) -> Value {
    fields["reason"] = "x".into();
    json!({ kind: fields })
}

fn runtime_setting(dice: &mut Dice) -> (&'static str, Value) {
    let region = dice.region();
    let target = dice.pick(&[region, region, "fra-1", "iad-1", "192.0.2.2/31"]);
    match dice.below(8) {
        0..3 => {
            let kind = dice.pick(&["drain", "drain", "force_down", "force_up"]);
            ("override", json!({ "target": target, "kind": kind, "for": "1h" }))
        }
        3..6 => ("clear", json!({ "target": target })),
        _ => {
            let weight = dice.pick(&[Some(0), Some(50), None, None]);
            ("weight", json!({ "region": region, "weight": weight }))
        }
    }
}

fn drill(dice: &mut Dice) -> Value {
    let abort_if = dice.pick(&[None, Some("share(iad)>60%")]);
    json!({ "region": dice.region(), "for": "1h", "abort_if": abort_if })
}

fn owner(dice: &mut Dice) -> &'static str {
    dice.pick(&["www", "www", "www", "below.www", "_acme.www", "other"])
}
