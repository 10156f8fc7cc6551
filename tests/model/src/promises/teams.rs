//! Makes the service of a plan the app `shop`, beside the app `pay`. An admin and the team of `shop` then make
//! settings, deploy and undo.

use super::plan::{Event, Plan, SITES};
use super::run::{Answers, Run, same};
use super::world::World;
use gslb_model::{Config, RegionId};
use gslb_state::command::{OverrideApp, PutConfig, PutUser};
use gslb_state::drill::StopDrill;
use gslb_state::history::RevertTarget;
use gslb_state::{
    Caller, Command, Envelope, Grant, OverrideKind, OverrideTarget, Proof, Proposal, Reply, Revert,
    Role, Sender, State,
};
use gslb_tools::random::{Random, one_in, pick};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::sync::Arc;

const ADMIN: &str = "ann";
const TEAM: &str = "team";

struct Teams {
    run: Run,
    plan: Plan,
    random: Random,
    answers: Answers,
    /// The region in which the admin has drained the whole app, until the admin changes an override again.
    drained: Option<RegionId>,
    /// The seed and the changes so far, for messages.
    story: String,
    seen: BTreeSet<&'static str>,
}

/// Returns the apply of one app's part of a configuration.
fn apply(config: &Config, app: &str) -> Proposal {
    let Config { mut pools, mut policies, mut names, .. } = config.clone();
    pools.retain(|id, _| (id.as_str() == "pay") == (app == "pay"));
    policies.retain(|_, _| app != "pay");
    names.retain(|_, name| pools.contains_key(&name.pool));
    let own = Config { pools, policies, names, ..Config::default() };
    let mut proposal = Proposal::from(Command::PutConfig(PutConfig::new(Arc::new(own))));
    proposal.details.app = app.parse().ok();
    proposal
}

fn undo(state: &State) -> Proposal {
    let to = RevertTarget::Undo(state.revision());
    let mut proposal = Proposal::from(Command::Revert(Revert {
        to,
        expect: None,
        reason: String::new(),
        overrules: false,
    }));
    proposal.details.app = state.applied.at(state.revision()).and_then(|it| it.app.clone());
    proposal
}

/// Lists the settings of the admin by their times, without the pools that they cover.
fn of_admin(state: &State) -> BTreeSet<u64> {
    let overrides = state.all_overrides().map(|(_, it)| (&it.owner, it.since_ms));
    let weights = state.weights.iter().map(|(_, it)| (&it.actor, it.at_ms));
    let shifts = state.shifts.values().flatten().map(|it| (&it.actor, it.at_ms));
    let drills = state.drills.running.values().map(|it| (&it.owner, it.started_ms));
    overrides
        .chain(weights)
        .chain(shifts)
        .chain(state.splits.values().flatten().map(|split| (&split.actor, split.at_ms)))
        .chain(drills)
        .filter(|(author, _)| *author == ADMIN)
        .map(|it| it.1)
        .collect()
}

impl Teams {
    fn new(seed: u64) -> Self {
        let mut random = Random::new(seed);
        let (mut run, plan) = loop {
            let mut plan =
                Plan { is_ranked: false, is_signed: false, ..Plan::generate(&mut random, 24) };
            let endpoint = |(site, host)| json!({ "id": format!("e{host}"), "region": site, "address": format!("198.51.100.{host}") });
            let pools = plan.service["pools"].as_array_mut().unwrap();
            // A ramp starts again when its pool returns.
            pools
                .iter_mut()
                .for_each(|pool| drop(pool.as_object_mut().unwrap().remove("slow_start")));
            pools.push(json!({ "id": "pay", "endpoints": Vec::from_iter(SITES.into_iter().zip(250..).map(endpoint)) }));
            plan.service["names"]
                .as_array_mut()
                .unwrap()
                .push(json!({ "name": "pay.z.example", "pool": "pay" }));
            if let Ok(run) = Run::new(&plan) {
                break (run, plan);
            }
        };
        for app in ["shop", "pay"] {
            let mut adoption = apply(&run.world.config, app);
            adoption.details.adopts = true;
            run.world.nodes.fixture.apply_ok(adoption);
        }
        let grant = Grant { apps: ["shop".parse().unwrap()].into(), ..Grant::new(Role::Operator) };
        run.world.nodes.fixture.apply_ok(Command::PutUser(PutUser {
            name: TEAM.to_owned(),
            grant,
            expect: None,
            reason: String::new(),
        }));
        let (answers, story) =
            (run.check(true).unwrap(), format!("GSLB_TEST_SEEDS={seed}..{}", seed + 1));
        Self { run, plan, random, answers, drained: None, story, seen: BTreeSet::new() }
    }

    /// Previews and makes a change, and checks its effect. Returns its undo if it was made.
    fn send(&mut self, actor: &str, proposal: Proposal) -> Option<Proposal> {
        let fixture = &mut self.run.world.nodes.fixture;
        fixture.now_ms += 1;
        let (before, stamp_ms) = (fixture.state.clone(), fixture.now_ms);
        let caller = Caller {
            proof: if actor == TEAM { Proof::UserCertificate } else { Proof::AdminCertificate },
            ..Caller::default()
        };
        let preview = before
            .authorize(actor, &before.grant_for(actor, caller.proof).unwrap(), &proposal)
            .and_then(|()| {
                let resolved = before.resolved(&proposal)?;
                before.rehearse(
                    Sender { name: actor, caller: Some(&caller) },
                    resolved.as_ref().unwrap_or(&proposal),
                    stamp_ms,
                )
            });
        before.check_something_moves(&proposal).ok()?;
        self.story += &format!("\n{actor}: {}", proposal.summary());
        let reply = fixture.send(&Envelope {
            client: 0,
            seq: stamp_ms,
            actor: actor.to_owned(),
            caller: Some(caller),
            stamp_ms,
            proposal,
        });
        self.story += &format!(" -> {reply:?}");
        let (after, story) = (fixture.state.clone(), &self.story);
        let predicted = preview.ok().filter(|(_, findings)| findings.is_empty());
        assert_eq!(predicted.is_some(), matches!(reply, Reply::Done { .. }), "{story}");
        self.seen.insert(if predicted.is_some() { "done" } else { "refused" });
        let (predicted, _) = predicted?;
        assert!(predicted.has_same_traffic(&after), "{story}");
        self.run.world.config = Arc::clone(&after.config);
        self.run
            .check_preview(&predicted)
            .unwrap_or_else(|found| panic!("{story}\n{found:?}\n{}", self.plan.service));
        self.run.world.report();
        let answers = self
            .run
            .check(false)
            .unwrap_or_else(|found| panic!("{story}\n{found:?}\n{}", self.plan.service));
        if actor == TEAM {
            assert!(of_admin(&before).is_subset(&of_admin(&after)), "{story}");
            let mut of_pay =
                answers.iter().filter(|((name, ..), _)| name.to_string() == "pay.z.example.");
            assert!(
                of_pay.all(|(question, now)| self.answers.get(question).is_none_or(|it| it == now)),
                "{story}"
            );
        }
        self.answers = answers;
        Some(undo(&after))
    }

    /// Makes the setting of an event, for the whole app if the event names a whole region and the dice agree.
    fn set(&mut self, actor: &str, event: &Event) -> Option<()> {
        let app = "shop".parse().ok().filter(|_| !one_in(&mut self.random, 3));
        let mut command = match event {
            Event::Override(..)
            | Event::Weight(..)
            | Event::Drill(_, false)
            | Event::Shift(..)
            | Event::Split(..) => self.run.world.command_for(event)?,
            Event::Drill(..) => Command::StopDrill(StopDrill {
                id: self.run.world.committed().drills.last_id,
                ramp: false,
                reason: String::new(),
            }),
            _ => return None,
        };
        let mut drained = None;
        match (&mut command, app) {
            (Command::SetWeight(set), app) if set.pool.is_none() => set.app = app,
            (Command::StartDrill(start), app) if start.pool.is_none() => start.app = app,
            (Command::SetOverride(set), Some(app))
                if let OverrideTarget::Region(region) = set.target.clone() =>
            {
                drained = (set.kind == OverrideKind::Drain).then(|| region.clone());
                command = Command::OverrideApp(OverrideApp {
                    app,
                    region,
                    kind: Some(set.kind),
                    for_ms: None,
                    reason: "x".to_owned(),
                });
            }
            _ => {}
        }
        let is_override = command.changes_overrides();
        let undo = self.send(actor, command.into())?;
        if one_in(&mut self.random, 5) && self.send(actor, undo).is_some() {
            drained = None;
        }
        if actor == ADMIN && is_override {
            self.drained = drained;
        }
        Some(())
    }

    /// Returns the service after a release, which adds, renames, reweights or removes a pool of the first name.
    fn release(&mut self) -> Value {
        let (mut service, new) =
            (self.plan.service.clone(), format!("q{}", self.run.world.committed().index));
        let mut entries = service["names"][0]["pools"].as_array().unwrap().clone();
        let at = self.random.below(entries.len());
        let (old, pools) = (entries[at]["pool"].clone(), service["pools"].as_array_mut().unwrap());
        match self.random.below(4) {
            0 => {
                return serde_json::from_str(
                    &service.to_string().replace(&old.to_string(), &json!(new).to_string()),
                )
                .unwrap();
            }
            1 => {
                let first = 100 + 4 * self.run.world.committed().applied.iter().count();
                let endpoint = |(site, host)| json!({ "id": format!("e{host}"), "region": site, "address": format!("198.51.100.{host}") });
                pools.push(json!({ "id": new, "monitor": "http", "endpoints": Vec::from_iter(SITES.into_iter().zip(first..).map(endpoint)) }));
                entries.push(json!({ "pool": new, "weight": pick(&mut self.random, &[0, 90]) }));
            }
            2 if at > 0 => {
                pools.retain(|pool| pool["id"] != old);
                entries.remove(at);
            }
            _ => entries[at]["weight"] = pick(&mut self.random, &[30, 60]).into(),
        }
        service["names"][0]["pools"] = entries.into();
        service
    }

    fn deploy(&mut self, actor: &str) -> Option<()> {
        let plan = Plan { service: self.release(), ..self.plan.clone() };
        let config =
            Some(World::new(&plan).ok()?.config).filter(|it| *it != self.run.world.config)?;
        let (answers, settings) =
            (self.answers.clone(), self.run.world.committed().settings().len());
        self.story += &format!("\n{}", plan.service["names"][0]);
        let mut undo = self.send(actor, apply(&config, "shop"))?;
        let state = self.run.world.committed();
        let mut here = state
            .config
            .endpoints()
            .filter(|(pool, it)| {
                pool.id.as_str() != "pay" && self.drained.iter().any(|at| it.is_in(at))
            })
            .peekable();
        let has_drained = here.peek().is_some();
        assert!(
            here.all(|(pool, it)| state
                .override_for(pool, it)
                .is_some_and(|(set, _)| set.kind != OverrideKind::ForceUp)),
            "{}",
            self.story
        );
        drop(here);
        self.drained.take_if(|_| !has_drained);
        self.seen.extend(has_drained.then_some("deployed during a drain"));
        if one_in(&mut self.random, 2) {
            self.plan = plan;
            return Some(());
        }
        self.seen.extend((state.settings().len() < settings).then_some("restored a setting"));
        // The release may have added the only region that is in service.
        if let Command::Revert(revert) = &mut undo.command {
            (revert.overrules, revert.reason) = (true, "x".to_owned());
        }
        assert!(self.send(ADMIN, undo).is_some(), "{}", self.story);
        same(&answers, &self.answers, "after the undo")
            .unwrap_or_else(|found| panic!("{}\n{found:?}", self.story));
        Some(())
    }
}

#[test]
fn a_deployment_never_undoes_what_an_operator_set() {
    let mut seen = BTreeSet::new();
    for seed in gslb_tools::random::seeds(0..80) {
        let mut teams = Teams::new(seed);
        for (at, event) in teams.plan.events.clone().iter().enumerate() {
            let actor = pick(&mut teams.random, &[ADMIN, TEAM]);
            teams.set(actor, event);
            if at % 6 == 5 {
                teams.deploy(actor);
            }
        }
        seen.append(&mut teams.seen);
    }
    assert_eq!(
        Vec::from_iter(seen),
        ["deployed during a drain", "done", "refused", "restored a setting"]
    );
}
