//! Tests the ownership, history and rights of apps.

use crate::bench::{Bench, clear, drain, drill, endpoint, in_pool, put, read, region, user, weigh};
use crate::command::{PutConfig, StageChunk};
use crate::drill::StartDrill;
use crate::history::{ConfirmConfig, Revert, RevertTarget, Rollback};
use crate::{
    Command, Envelope, Generation, Grant, Proof, Proposal, RefusalCode, Reply, Revision, Role,
    State,
};
use gslb_model::apps::Owners;
use gslb_model::document::{Base, Extent, read_into};
use gslb_model::limits::{APP_APPLIED_MAX, APPLIED_MAX, APPS_MAX, REMOVED_APPS_APPLIED_MAX};
use gslb_model::{AppId, Config};
use std::sync::Arc;

const MAIN: &str = r#"
regions = [{ id = "fra" }, { id = "iad" }]
monitors = [
    { id = "plain", kind = "tcp", port = 80 },
    { id = "secret", kind = "http", host = "x", headers = ["authorization: s"], apps = ["pay"] },
]
[[zones]]
name = "example"
records = """
@ 60 SOA ns h 1 2 3 4 5
@ 60 NS ns
ns 60 A 192.0.2.53
*.static 60 A 192.0.2.9
"""
"#;
const POLICY: &str = "[[policies]]\nid = \"shared\"\nfilters = [{ kind = \"weighted\" }]\n";

pub(crate) fn id(app: &str) -> AppId {
    app.parse().unwrap()
}

/// Returns a pool in both regions, and its name `www.POOL.example`.
fn service(pool: &str, host: usize) -> String {
    format!(
        "[[pools]]\nid = \"{pool}\"\nmonitor = \"plain\"\nendpoints = [\n\
         {{ id = \"{pool}-fra\", region = \"fra\", address = \"192.0.2.{host}\" }},\n\
         {{ id = \"{pool}-iad\", region = \"iad\", address = \"198.51.100.1\" }}]\n{}",
        name(&format!("www.{pool}"), pool)
    )
}

fn name(below_zone: &str, pool: &str) -> String {
    format!("[[names]]\nname = \"{below_zone}.example\"\npool = \"{pool}\"\n")
}

/// Builds the apply of an app. The file is validated against `base`, and not against the state that it is sent to.
fn put_app_on(base: &Config, app: &str, text: &str) -> Proposal {
    let (app, no_files) = (id(app), |_: &str| Err(String::new()));
    let base = Base { config: base, owners: &Owners::default(), extent: Extent::App(&app) };
    let own =
        read_into(text, None, &no_files, base).unwrap_or_else(|errors| panic!("{errors}")).config;
    let mut proposal = Proposal::from(Command::PutConfig(PutConfig::new(Arc::new(own))));
    proposal.details.app = Some(app);
    proposal
}

pub(crate) fn put_app(app: &str, text: &str) -> Proposal {
    put_app_on(&read(&[MAIN, POLICY].concat()), app, text)
}

fn adopting(mut proposal: Proposal) -> Proposal {
    proposal.details.adopts = true;
    proposal
}

pub(crate) fn unconfirmed(mut proposal: Proposal) -> Proposal {
    proposal.details.rollback = Some(Rollback::After(60_000));
    proposal
}

pub(crate) fn revert(app: Option<&str>, to: RevertTarget) -> Proposal {
    let revert = Revert { to, expect: None, reason: String::new(), overrules: false };
    let mut proposal = Proposal::from(Command::Revert(revert));
    proposal.details.app = app.map(id);
    proposal
}

/// Returns a cluster with the pool `web` in the main file, the apps `shop` and `pay`, and the user `team` for `shop`.
pub(crate) fn cluster() -> Bench {
    let mut bench = Bench::new(Generation::NEWEST, 1, &[MAIN, &service("web", 1)].concat());
    bench.done(put_app("shop", &service("shop", 1)));
    bench.done(put_app("pay", &service("pay", 1)));
    let names = ["*.shop.example", "*.static.example"].map(|name| name.parse().unwrap()).into();
    bench.done(user(
        "team",
        Grant { apps: [id("shop")].into(), names, ..Grant::new(Role::Operator) },
    ));
    bench
}

impl Bench {
    fn apply_app(&mut self, proposal: Proposal) -> Revision {
        self.done(proposal);
        self.state.revision()
    }

    fn first_error(&mut self, proposal: impl Into<Proposal>) -> String {
        let Reply::Refused { faults, .. } = self.send(proposal) else { panic!("not refused") };
        faults[0].to_string()
    }

    fn host_of(&self, pool: &str) -> String {
        self.state.config.pools[pool].endpoints[0].target.to_string()
    }
}

#[test]
fn owners_change_their_objects_without_conflicts() {
    let mut bench = cluster();
    let checked_at = Some(bench.state.config_index);
    let expecting = |mut proposal: Proposal| {
        let Command::PutConfig(put) = &mut proposal.command else { unreachable!() };
        put.expect = checked_at;
        proposal
    };
    let main = [MAIN, &service("web", 4)].concat();
    let staged = bench.state.chunk_config(&PutConfig::new(read(&main)));
    bench.done(expecting(put_app("shop", &service("shop", 2))));
    bench.done(expecting(put_app("pay", &service("pay", 3))));
    assert_eq!(
        bench.refused(expecting(put_app("pay", &service("pay", 9)))).0,
        RefusalCode::Conflict
    );
    for bytes in staged.chunks {
        bench.done(Command::StageChunk(StageChunk { bytes }));
    }
    bench.done(Command::PutStaged(staged.put));
    assert_eq!(
        ["shop", "pay", "web"].map(|pool| bench.host_of(pool)),
        ["192.0.2.2", "192.0.2.3", "192.0.2.4"]
    );
    // An app is checked again if the main file has changed.
    assert_eq!(
        bench.refused(expecting(put_app("new", &service("new", 1)))).0,
        RefusalCode::Conflict
    );
    assert_eq!(State::decode(&bench.state.encode()).unwrap(), bench.state);
}

/// Only the leader prepares an app's change, so any effect of the preparation would make the members diverge.
#[test]
fn prepared_change_has_the_same_result_after_any_other_command() {
    let main = |host| Proposal::from(put(&[MAIN, &service("web", host)].concat()));
    let commands = [
        put_app("shop", &service("shop", 2)),
        unconfirmed(put_app("pay", &service("pay", 1))),
        unconfirmed(put_app("pay", &service("pay", 2))),
        adopting(put_app("web", &service("web", 1))),
        adopting(put_app("new", &service("pay", 1))),
        unconfirmed(main(1)),
        main(2),
        drain(region("fra")).into(),
    ];
    let mut used = 0;
    for (proposal, earlier) in commands.iter().flat_map(|a| commands.iter().map(move |b| (a, b))) {
        let mut bench = cluster();
        let prepared = bench.state.prepare(proposal);
        bench.send(earlier.clone());
        let (index, mut leader) = (bench.state.index + 1, bench.state.clone());
        let (actor, stamp_ms, proposal) = ("ann".to_owned(), leader.time_ms, proposal.clone());
        let envelope = Envelope { client: 8, seq: 1, actor, caller: None, stamp_ms, proposal };
        used += prepared.iter().filter_map(|it| it.resolved(&leader, &envelope.proposal)).count();
        let reply = leader.apply_prepared(index, &envelope, prepared.as_ref());
        assert_eq!(reply, bench.state.apply(index, &envelope), "after {earlier:?}");
        assert_eq!(leader, bench.state, "after {earlier:?}");
    }
    assert!(used > 0, "no preparation stayed valid");
}

#[test]
fn clashes_and_foreign_references_name_the_owner() {
    let mut bench = cluster();
    let all = Arc::clone(&bench.state.config);
    let main = |more: &str| put(&[MAIN, &service("web", 1), more].concat());
    for (proposal, expected) in [
        (put_app("shop", &service("pay", 1)), "pools[pay]: it belongs to app pay"),
        (put_app("shop", &service("web", 1)), "pools[web]: it belongs to the main file"),
        (main(&service("pay", 2)).into(), "pools[pay]: it belongs to app pay"),
        (put_app_on(&all, "x", &name("x", "pay")), "cannot use pool pay, which belongs to app pay"),
        (
            put_app_on(&all, "x", &name("x", "web")),
            "cannot use pool web, which belongs to the main file",
        ),
        (put_app("shop", &service("shop", 1).replace("plain", "secret")), "apps = [\"shop\"]"),
        (put(&MAIN.replace("plain", "other")).into(), "there is no monitor plain (in app pay)"),
    ] {
        let error = bench.first_error(proposal);
        assert!(error.contains(expected), "{error}");
    }
    bench.done(main(&service("pay", 1)));
    assert_eq!(bench.state.apps.owners.pools["pay"], id("pay"));

    bench.done(put_app("pay", &service("pay", 1).replace("plain", "secret")));
    assert!(bench.state.secrets_withheld.is_empty());
    assert!(
        bench
            .first_error(put(&MAIN.replace("[\"pay\"]", "[]")))
            .contains("app pay can use it only")
    );
}

#[test]
fn adoption_changes_only_the_owner() {
    let mut bench = cluster();
    let before_change = bench.state.revision();
    bench.put(&[MAIN, &service("web", 2)].concat());
    bench.vote(1, false, &["web-iad"]);
    bench.done(drain(endpoint("web-iad")));
    let before = bench.state.clone();
    assert!(
        bench
            .first_error(adopting(put_app("web", &service("web", 3))))
            .contains("adopt it unchanged")
    );
    let adopted = bench.apply_app(adopting(put_app("web", &service("web", 2))));
    assert!(bench.state.config == before.config && bench.state.has_same_traffic(&before));
    assert_eq!(bench.state.health, before.health);
    assert!(bench.state.declared_by(None).pools.is_empty());
    bench.refused_because(
        revert(Some("web"), RevertTarget::Undo(adopted)),
        RefusalCode::Conflict,
        "--adopt",
    );

    // The history of the main file stays readable after the app has changed the pool many times.
    for host in 0..2 * APP_APPLIED_MAX {
        bench.done(put_app("web", &service("web", 10 + host)));
    }
    let earlier = bench.state.view_of(None).config_at(before_change).unwrap();
    assert_eq!(earlier, *read(&[MAIN, &service("web", 1)].concat()));
    assert!(
        bench
            .first_error(revert(None, RevertTarget::At(before_change)))
            .contains("belongs to app web")
    );

    bench.done(adopting(put(&[MAIN, &service("pay", 1)].concat()).into()));
    assert_eq!(bench.state.apps.owners.apps(), [&id("shop"), &id("web")].into());
}

/// Returns the main file with static records at the name of the service `api`.
fn main_with(records: &str) -> String {
    [&MAIN.replace("*.static", &format!("{records}\n*.static")), service("web", 1).as_str()]
        .concat()
}

#[test]
fn a_static_name_moves_into_an_app_and_back() {
    for (records, kept) in [
        ("www.api 60 A 192.0.2.7\nwww.api 60 A 192.0.2.8", ""),
        ("www.api 60 A 192.0.2.7\nwww.api 60 TXT x", "www.api 60 TXT x"),
        ("www.api 60 A 192.0.2.7\nwww.api 60 AAAA 2001:db8::7", "www.api 60 AAAA 2001:db8::7"),
        ("www.api 60 CNAME ns", ""),
    ] {
        let (mut bench, main) = (cluster(), main_with(records));
        bench.put(&main);
        let (before, api) = (Arc::clone(&bench.state.config), put_app("api", &service("api", 1)));
        assert!(bench.first_error(api.clone()).contains("the zone has a"));
        let old = State { generation: Generation::SEVENTEENTH, ..bench.state.clone() };
        assert!(old.dry_run(adopting(api.clone())).is_err());

        let adopted = bench.apply_app(adopting(api.clone()));
        let after = Arc::clone(&bench.state.config);
        assert_eq!(after.zones, read(&main_with(kept)).zones);
        assert_eq!(State::decode(&bench.state.encode()).unwrap(), bench.state);
        bench.put(&main);
        assert_eq!(bench.state.config, after);
        assert!(bench.first_error(put(&main_with("www.api 60 A 192.0.2.99"))).contains("app api"));

        // The undo keeps a later change of the zone.
        bench.put(&main_with(&format!("{kept}\nnew 60 TXT x")));
        bench.done(revert(Some("api"), RevertTarget::Undo(adopted)));
        assert_eq!(
            bench.state.config.zones,
            read(&main_with(&format!("{records}\nnew 60 TXT x"))).zones
        );
        bench.put(&main);
        assert_eq!(bench.state.config, before);

        bench.done(adopting(api));
        bench.done(adopting(put(&main).into()));
        assert!(
            bench.state.config.zones == before.zones && bench.state.config.names == before.names
        );
        assert!(bench.state.apps.adopted_records.is_empty());
    }
}

#[test]
fn each_owner_has_its_own_history() {
    let mut bench = cluster();
    let quiet = bench.apply_app(put_app("pay", &service("pay", 2)));
    for host in 2..APPLIED_MAX + 3 {
        bench.done(put_app("shop", &service("shop", host)));
    }
    let count =
        |bench: &Bench, app: Option<AppId>| bench.state.applied.of(app.as_ref()).iter().count();
    assert_eq!(
        [None, Some(id("pay")), Some(id("shop"))].map(|app| count(&bench, app)),
        [1, 2, APP_APPLIED_MAX]
    );
    assert_eq!(
        bench.refused(revert(Some("shop"), RevertTarget::Undo(quiet))).0,
        RefusalCode::NotFound
    );
    bench.done(revert(Some("pay"), RevertTarget::Undo(quiet)));
    assert_eq!(["pay", "shop"].map(|pool| bench.host_of(pool)), ["192.0.2.1", "192.0.2.52"]);
    assert_eq!(bench.last_audit_entry().app, Some(id("pay")));

    let removed = bench.apply_app(put_app("pay", ""));
    assert!(
        !bench.state.apps.owners.has(&id("pay")) && !bench.state.config.pools.contains_key("pay")
    );
    bench.done(revert(Some("pay"), RevertTarget::Undo(removed)));
    assert_eq!(bench.state.apps.owners.pools["pay"], id("pay"));
}

#[test]
fn apps_and_the_histories_of_removed_apps_are_limited() {
    let mut bench = Bench::new(Generation::NEWEST, 1, MAIN);
    let policy = |app: &str| put_app(app, &POLICY.replace("shared", app));
    for app in (0..=REMOVED_APPS_APPLIED_MAX / 2).map(|n| format!("a{n}")) {
        bench.done(policy(&app));
        bench.done(put_app(&app, ""));
    }
    assert_eq!(bench.state.applied.iter().count(), 1 + REMOVED_APPS_APPLIED_MAX);

    let others = (1..APPS_MAX).map(|n| (format!("b{n}").parse().unwrap(), id(&format!("b{n}"))));
    Arc::make_mut(&mut Arc::make_mut(&mut bench.state.apps).owners).policies.extend(others);
    bench.done(policy("last"));
    assert_eq!(bench.refused(policy("more")).0, RefusalCode::Limit);
}

#[test]
fn unconfirmed_changes_block_only_what_their_rollback_needs() {
    let mut bench = cluster();
    let first = bench.apply_app(unconfirmed(put_app("shop", &service("shop2", 2))));
    let second = bench.apply_app(unconfirmed(put_app("pay", &service("pay", 2))));
    bench.done(unconfirmed(put(&[MAIN, &service("web", 2), POLICY].concat()).into()));
    bench.done(put_app("new", &service("new", 1)));
    for (proposal, expected) in [
        (put_app("shop", &service("shop", 3)), "unless it is confirmed"),
        (put_app("new", &service("shop", 1)), "to app shop is not confirmed yet"),
        (
            put_app("new", &(service("new", 1) + "policy = \"shared\"")),
            "to the main file is not confirmed yet",
        ),
    ] {
        bench.refused_because(proposal, RefusalCode::Conflict, expected);
    }
    let confirm =
        |revision| Command::ConfirmConfig(ConfirmConfig { revision, reason: String::new() });
    assert_eq!(
        bench.refused_as(Proof::UserCertificate, "team", confirm(second)).0,
        RefusalCode::Forbidden
    );
    bench.done(confirm(second));

    bench.pass(60_000);
    for rollback in bench.state.due_rollbacks().into_iter().rev() {
        bench.done(rollback);
    }
    assert_eq!(
        ["shop", "pay", "web", "new"].map(|pool| bench.host_of(pool)),
        ["192.0.2.1", "192.0.2.2", "192.0.2.1", "192.0.2.1"]
    );
    assert_eq!(bench.state.pending_rollbacks().count(), 0);
    assert!(bench.state.applied.undone_by(first).is_some());
}

#[test]
fn a_team_changes_only_its_app() {
    let mut bench = cluster();
    let with_name = |new: &str| put_app("shop", &(service("shop", 2) + &name(new, "shop")));
    let drill_in =
        |pool: &str| Command::StartDrill(StartDrill { pool: pool.parse().ok(), ..drill("iad") });
    let of_pay = bench.apply_app(put_app("pay", &service("pay", 2)));
    for (proposal, expected) in [
        (put_app("pay", &service("pay", 3)), "app pay is outside"),
        (put_app("pay", ""), "app pay is outside"),
        (revert(Some("pay"), RevertTarget::Undo(of_pay)), "app pay is outside"),
        (put(MAIN).into(), "pools[web] is outside"),
        (adopting(put_app("shop", &service("pay", 2))), "app pay is outside"),
        (adopting(put_app("shop", &service("web", 1))), "without limits"),
        (with_name("api.pay"), "matches none of its --name patterns"),
        (with_name("shop"), "matches none of its --name patterns"),
        (with_name("a.b.static"), "would hide a part of *.static.example."),
        (drain(region("fra")).into(), "region fra is outside"),
        (drain(in_pool("pay", "fra")).into(), "pool pay is outside"),
        (drain(endpoint("web-fra")).into(), "pool web is outside"),
        (weigh("fra", 50).into(), "region fra is outside"),
        (drill_in("pay").into(), "pool pay is outside"),
        (drill_in("").into(), "region iad is outside"),
    ] {
        let (code, message) = bench.refused_as(Proof::UserCertificate, "team", proposal);
        assert!(
            code == RefusalCode::Forbidden && message.contains(expected),
            "{expected}: {message}"
        );
    }
    for proposal in [with_name("*.shop"), with_name("a.b.shop"), drain(endpoint("shop-fra")).into()]
    {
        bench.done_as(Proof::UserCertificate, "team", proposal);
        assert_eq!(bench.last_audit_entry().app, Some(id("shop")));
    }
    assert_eq!(bench.state.audit.verify(), Ok(()));
    let grant = bench.state.grant_for("team", Proof::UserCertificate).unwrap();
    assert_eq!(bench.state.authorize("team", &grant, &drill_in("shop").into()), Ok(()));
}

#[test]
fn a_team_cannot_obstruct_operators() {
    let mut bench = cluster();
    bench.done(drain(endpoint("shop-iad")));
    let (code, message) = bench.refused_as(Proof::UserCertificate, "team", put_app("shop", ""));
    assert!(
        code == RefusalCode::Forbidden && message.contains("would end the drain on"),
        "{message}"
    );
    bench.done(clear(endpoint("shop-iad")));

    let in_shop = StartDrill { pool: "shop".parse().ok(), ..drill("iad") };
    bench.done_as(Proof::UserCertificate, "team", Command::StartDrill(in_shop));
    assert_eq!(bench.refused(drain(in_pool("shop", "iad"))).0, RefusalCode::Drill);
    bench.done(drain(region("iad")));
    assert!(bench.state.drills.running.is_empty());
}

#[test]
fn a_team_restores_only_the_names_that_it_removed_itself() {
    for (remover, is_allowed) in [("team", true), ("ann", false)] {
        let mut bench = cluster();
        bench.done(put_app("shop", &(service("shop", 1) + &name("legacy", "shop"))));
        bench.done_as(Proof::AdminCertificate, remover, put_app("shop", ""));
        let undo = revert(Some("shop"), RevertTarget::Undo(bench.state.revision()));
        assert_eq!(
            matches!(bench.send_as(Proof::UserCertificate, "team", undo), Reply::Done { .. }),
            is_allowed
        );
    }
}
