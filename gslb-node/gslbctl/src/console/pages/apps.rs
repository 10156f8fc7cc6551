//! The list of apps, and the page of one app, on which its team starts.

use super::confirmation::{Confirmation, Standing};
use super::events::{Timeline, stored};
use super::names::pool_and_policy::parse_id;
use super::names::table;
use crate::client::Client;
use crate::console::filter::encode_query;
use crate::console::frame::{Frame, Page, Visit, render};
use crate::console::widgets::last_hour::{LastHour, Records};
use crate::console::widgets::link::{label, segment};
use crate::console::widgets::mark::Mark;
use crate::console::widgets::paged::Paged;
use crate::print;
use askama::Template;
use axum::extract::{Path, Query};
use futures::future::join_all;
use gslb_api::operations::{
    CompareRevisions, GetHealth, ListApps, ListHistory, ListNames, ListSettings,
};
use gslb_api::{
    AppLine, AppliedLine, EndpointHealth, HealthReply, HealthState, HistoryDiffParams,
    HistoryReply, LastHourParams, NameLine, NamesParams, NamesReply, ObjectChange, PeriodParams,
    SettingKind, SettingLine, SettingsParams, StatusReply, SwitchWord,
};
use gslb_api::{HealthParams, HistoryParams, StatusParams};
use gslb_model::AppId;
use gslb_state::Grant;
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};

/// The number of newest applies whose diffs are shown without a click.
const OPEN_DIFFS: usize = 3;

#[derive(Template)]
#[template(path = "apps/list.html")]
struct AppsPage<'s> {
    frame: Frame<'s>,
    confirmation: Option<Confirmation>,
    apps: Paged<AppLine>,
}

#[derive(Template)]
#[template(path = "apps/app.html")]
struct AppPage<'s> {
    frame: Frame<'s>,
    id: AppId,
    /// The status of this app alone.
    own: StatusReply,
    confirmation: Option<Confirmation>,
    grant: Option<Grant>,
    reply: &'s NamesReply,
    names: Paged<&'s NameLine>,
    health: &'s HealthReply,
    regions: BTreeSet<&'s str>,
    /// The endpoints of each pool by region.
    pools: Paged<(&'s str, BTreeMap<&'s str, Cell<'s>>)>,
    settings: Paged<SettingLine>,
    history: &'s HistoryReply,
    applies: Vec<(&'s AppliedLine, Option<Vec<ObjectChange>>)>,
    last_hour: LastHour,
    /// The events that concern the app. `None` if the node has none.
    timeline: Option<Timeline>,
}

#[derive(Default)]
struct Cell<'s>(Vec<&'s EndpointHealth>);

#[derive(Deserialize)]
pub(in crate::console) struct Params {
    /// The revision of an older apply whose diff is shown too.
    diff: Option<String>,
}

pub(in crate::console) async fn list(visit: Visit) -> Page {
    let (status, reply) = tokio::join!(visit.status(), visit.client().get(ListApps));
    let matching = reply?
        .apps
        .into_iter()
        .filter(|line| visit.filter.matches([&line.app].into_iter().chain(&line.names)));
    let (own, others): (Vec<_>, _) =
        matching.partition(|line| visit.console.who.grant.apps.contains(&line.app));
    let status = status?;
    let confirmation = Confirmation::find(&visit, &status).await;
    render(&AppsPage {
        frame: visit.frame("apps", &status),
        confirmation,
        apps: Paged::new([own, others].concat(), "page", &visit.filter),
    })
}

pub(in crate::console) async fn app(
    visit: Visit,
    Path(id): Path<String>,
    Query(params): Query<Params>,
) -> Page {
    let (id, client, filter) = (parse_id::<AppId>("app", &id)?, visit.client(), &visit.filter);
    let status = StatusParams { app: Some(id.clone()), ..StatusParams::default() };
    let names = NamesParams { app: Some(id.clone()), ..NamesParams::default() };
    let health = HealthParams { app: Some(id.clone()), ..HealthParams::default() };
    let settings = SettingsParams { app: Some(id.clone()), ..SettingsParams::default() };
    let history = HistoryParams { app: Some(id.clone()), ..HistoryParams::default() };
    let (status, own, reply, health, settings, history, last_hour, timeline) = tokio::join!(
        visit.status(),
        client.status_with(&status),
        client.get_with(ListNames, &names),
        client.get_with(GetHealth, &health),
        client.get_with(ListSettings, &settings),
        client.get_with(ListHistory, &history),
        Records::fetch(&visit, LastHourParams { name: None, app: Some(id.clone()) }),
        stored(client, PeriodParams { app: Some(id.clone()), ..PeriodParams::default() })
    );
    // A new team signs in before its first apply.
    if own.as_ref().is_err_and(|error| error.is_not_found())
        && !visit.is_update()
        && visit.console.who.grant.apps.contains(&id.to_string())
    {
        return visit.redirect("/apps");
    }
    let (status, reply, health, history) = (status?, reply?, health?, history?);
    let mut pools = BTreeMap::<_, BTreeMap<_, Cell<'_>>>::new();
    for endpoint in health
        .endpoints
        .iter()
        .filter(|it| filter.matches([id.as_str(), &it.pool, &it.region, it.condition().as_str()]))
    {
        pools
            .entry(&*endpoint.pool)
            .or_default()
            .entry(&*endpoint.region)
            .or_default()
            .0
            .push(endpoint);
    }
    let diffs = diffs(client, &id, &history, params.diff.as_deref()).await;
    let confirmation = Confirmation::find(&visit, &status).await;
    render(&AppPage {
        frame: visit.frame("apps", &status),
        id,
        own: own?,
        confirmation,
        grant: visit.console.who.grant.clone().try_into().ok(),
        reply: &reply,
        names: table::rows(&reply.names, filter),
        health: &health,
        regions: pools.values().flat_map(BTreeMap::keys).copied().collect(),
        pools: Paged::new(pools, "pools", filter),
        settings: Paged::new(settings?.settings, "settings", filter),
        history: &history,
        applies: history.applied.iter().zip(diffs).collect(),
        last_hour: last_hour.draw(filter, timeline.as_ref().map_or(&[], |it| &it.events)),
        timeline,
    })
}

/// Returns the diff of each apply, or `None` unless it is among the newest or `selected`.
async fn diffs(
    client: &Client,
    app: &AppId,
    history: &HistoryReply,
    selected: Option<&str>,
) -> Vec<Option<Vec<ObjectChange>>> {
    let mut requests = Vec::new();
    for (at, apply) in history.applied.iter().enumerate() {
        let from = history.applied.get(at + 1).map_or(history.since, |it| it.revision).to_string();
        let params =
            HistoryDiffParams { from, to: apply.revision.to_string(), app: Some(app.clone()) };
        let params = Some(params).filter(|it| at < OPEN_DIFFS || selected == Some(&it.to));
        requests.push(async move {
            Some(client.get_with(CompareRevisions, &params?).await.ok()?.changes)
        });
    }
    join_all(requests).await
}

impl Cell<'_> {
    fn problems(&self) -> impl Iterator<Item = &&EndpointHealth> {
        self.0.iter().filter(|it| it.condition() != HealthState::Up)
    }

    fn state(&self) -> HealthState {
        let mut states = BTreeSet::from_iter(self.0.iter().map(|it| it.condition()));
        states.pop_first().filter(|_| states.is_empty()).unwrap_or(HealthState::Partial)
    }

    fn detail(&self) -> String {
        let mut reasons =
            self.problems().map(|it| it.degraded.as_ref().map_or(&it.reason, |it| &it.reason));
        let reason =
            reasons.find(|it| !it.is_empty()).map(|it| format!(": {it}")).unwrap_or_default();
        format!("{} of {} in service{reason}", self.0.len() - self.problems().count(), self.0.len())
    }
}

/// Returns the share that a pool really gets, if that is not its intended share.
fn deviating_share(pool: &gslb_api::NamePool) -> Option<String> {
    pool.current_share
        .filter(|it| (it - pool.share).abs() >= 0.01)
        .map(|it| gslb_api::percent(it * 100.0))
}

impl AppPage<'_> {
    fn mark(&self) -> Mark {
        match self.own.warnings.is_empty() {
            _ if self.own.has_failing_clients() => Mark::Failing,
            true => Mark::Up,
            false => Mark::Warn,
        }
    }

    fn may_change(&self) -> bool {
        self.grant.as_ref().is_some_and(|it| it.covers_whole_config() || it.apps.contains(&self.id))
    }

    fn change_link(&self, fields: &[(&str, &str)]) -> String {
        format!("/change?{}{}", encode_query(fields.iter().copied()), self.frame.filter.and_query())
    }

    /// Returns the label and the link of each change that the user may make in a region.
    fn actions(&self, region: &str) -> Vec<(&'static str, String)> {
        let has_region = self.grant.as_ref().is_some_and(|it| it.regions.contains(region));
        let is_locked = self
            .settings
            .rows
            .iter()
            .any(|it| it.kind == SettingKind::Weight && it.target == region && !it.may_end);
        let awaits = self.reply.names.iter().flat_map(|line| &line.active).any(|site| {
            site.cause == Some(SwitchWord::Failure) && !site.regions.iter().any(|it| it == region)
        });
        let all = [
            ("Drain", "drain", true),
            ("Weight", "weight", !is_locked),
            ("Drill", "drill", true),
            ("Fail back", "resume", awaits),
        ];
        let allowed =
            all.into_iter().filter(|(.., applies)| *applies && (has_region || self.may_change()));
        allowed
            .map(|(label, action, _)| {
                (
                    label,
                    self.change_link(&[
                        ("action", action),
                        ("region", region),
                        ("app", self.id.as_str()),
                    ]),
                )
            })
            .collect()
    }

    fn may_shift(&self, line: &NameLine) -> bool {
        self.may_change()
            && self.settings.rows.iter().all(|it| it.may_end || it.target != line.name.to_string())
    }

    /// Returns the page that previews the end of a setting, if the user may end it.
    fn end_link(&self, line: &SettingLine) -> Option<String> {
        let (region, pool) =
            (line.region.as_deref().unwrap_or_default(), line.pool.as_deref().unwrap_or_default());
        let limit = match &line.app {
            Some(app) => ("app", app.as_str()),
            None if line.target != region => ("endpoint", &*line.target),
            None => ("pool", pool),
        };
        let action = match line.kind {
            _ if !line.may_end => return None,
            SettingKind::Drill => return Some(format!("/drills/{}", line.value?)),
            SettingKind::Shift => {
                return Some(self.change_link(&[
                    ("action", "shift"),
                    ("name", &line.target),
                    ("pool", pool),
                ]));
            }
            SettingKind::Split => {
                return Some(self.change_link(&[("action", "split"), ("pool", pool)]));
            }
            SettingKind::Weight => "unweight",
            SettingKind::ProbePause => "unpause",
            _ => "clear",
        };
        Some(self.change_link(&[("action", action), ("region", region), limit]))
    }
}
