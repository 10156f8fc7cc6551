//! Summarizes in one sentence how a change moves traffic between regions.
//!
//! Like a plan, the summary is based on the queries of the last minute. If no steered name has been queried, it
//! assumes equal traffic from every country and notes this assumption.

use super::Changes;
use super::site_change::SiteChange;
use super::staying::staying_after;
use crate::capacity::loads::DEMAND_TIMEOUT;
use crate::capacity::projection::settled;
use crate::capacity::uniform::UniformDemand;
use crate::context::finding::Finding;
use crate::context::now_ms;
use crate::context::text::awaits_failback;
use crate::control::admission::Case;
use crate::control::status::affected_names::format_names;
use crate::control::status::clients::clients_now;
use gslb_api::PoolForecast;
use gslb_api::{Basis, ClientsNow, Effect, RegionLoad, RegionShare, StayingNames};
use gslb_data_path::demand::{Cells, ClientAnswers, Shift};
use gslb_model::percent::Rounding;
use gslb_model::text::abbreviated_list;
use gslb_model::{Pool, RegionId};
use gslb_state::command::AddressAction;
use gslb_state::{Command, Override, OverrideKind, OverrideTarget, Revision, ServedState, State};
use jiff::Timestamp;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Maximum number of regions that a summary lists by name.
pub(crate) const LISTED_REGIONS_MAX: usize = 3;

/// Minimum duration of an override for which the end time is shown with a date, in ms.
const SHOW_DATE_FROM_MS: u64 = 12 * 3_600_000;

/// Share of the answers below which traffic counts as zero.
pub(crate) const NEGLIGIBLE_SHARE: f64 = 0.000_5;

/// The summary of a committed change.
#[derive(Default)]
pub(crate) struct Summary {
    pub(crate) effect: Option<Effect>,
    pub(crate) stays: Vec<StayingNames>,
    /// Whether part of the summary was omitted because it was not ready in time.
    pub(crate) is_incomplete: bool,
}

impl Changes {
    /// Summarizes the effect of a committed command on the answers. The summary is empty unless the command concerns a
    /// region, an address, a split or the mass-failure brake.
    pub(crate) async fn summary(
        &self,
        before: ServedState,
        case: &Case,
        revision: Revision,
    ) -> Summary {
        let proposal = &case.proposal;
        if affected_region(&before, &proposal.command).is_none()
            && !matches!(
                proposal.command,
                Command::AcceptBrake(_) | Command::OverrideAddresses(_) | Command::SplitPool(_)
            )
        {
            return Summary::default();
        }
        // Return no summary for a repeated request. It has the revision of the original request, and the state before
        // that revision is no longer available.
        if before.revision() >= revision {
            return Summary::default();
        }
        let Some(before) = self.prior_state(before, case, revision).await else {
            return Summary { is_incomplete: true, ..Summary::default() };
        };
        self.summary_on(before, case).await
    }

    /// Summarizes the effect that a command has on the state `before`.
    pub(super) async fn summary_on(&self, before: ServedState, case: &Case) -> Summary {
        let (principal, proposal) = (case.operator.principal.clone(), case.proposal.clone());
        let region = affected_region(&before, &proposal.command);
        let (now, command) =
            (before.derive(|state| state.without_slow_starts()), proposal.command.clone());
        // Only the admission of an emergency change has applied the node's safeguards to the result.
        let previewed = case.after.clone().filter(|_| case.is_emergency);
        let find_stays = {
            let (now, region) = (now.clone(), region.clone());
            move || {
                let after = match previewed {
                    Some(after) => after.derive(|state| state.without_slow_starts()),
                    None => {
                        let by = principal.sender();
                        let (after, _) = now.rehearse(by, &proposal, now_ms(&now)).ok()?;
                        now.derive(|_| after)
                    }
                };
                let [_, after] = settled(&now, &after, &proposal.command);
                Some((staying_after(&now, &after, region.as_ref()), after))
            }
        };
        let (measured, found) = tokio::join!(
            self.features.capacity.recent_demand(DEMAND_TIMEOUT),
            self.summaries.compute(find_stays)
        );
        let Some(Some((stays, after))) = found else {
            return Summary { is_incomplete: found.is_none(), ..Summary::default() };
        };
        // Report no effect for the start of a drill. The drill's steps run later, and each step reports its effect.
        if matches!(command, Command::StartDrill(_)) {
            return Summary { stays, ..Summary::default() };
        }
        let keeps_clients = stays.iter().any(|it| it.are_answered() && !it.is_by_choice());
        let uniform = Arc::clone(&self.features.capacity.uniform_demand);
        let work = move || {
            let cells = measured.clone().unwrap_or_else(|| uniform.cells(&now));
            let (failing, failing_note) = failing_after([(&cells, &now), (&cells, &after)]);
            let basis = Basis::of_prediction(measured.is_some());
            let movement = Movement::new(measured, &uniform, &now, &after);
            let unqueried = || uniform.cells(&now).missing_in(&cells, &now, &after);
            let has_choice = now.config.names.values().any(|name| name.pools.len() > 1);
            let gain = cells
                .largest_pool_gain(&now, &after)
                .or_else(|| has_choice.then(unqueried)?.largest_pool_gain(&now, &after));
            let mut summary = match &region {
                _ if gain.is_some() && shares_of(&movement.touched).0 < NEGLIGIBLE_SHARE => {
                    "no traffic moves between regions".to_owned()
                }
                Some(region) => describe(&now, &after, region, &command, &movement, keeps_clients),
                None => movement.total(),
            };
            summary.extend(gain.map(describe_gain));
            let whose = if movement.names.is_some() { ", of all clients," } else { "" };
            if !matches!(command, Command::AcceptBrake(_)) {
                summary.extend(failing_note.map(|note| format!("; then{whose} {note}")));
            } else if failing >= NEGLIGIBLE_SHARE {
                summary +=
                    &format!("; {} of clients still have no healthy endpoint", percent(failing));
            }
            let (moved, shares) = shares_of(&movement.all);
            Effect {
                summary,
                moved,
                failing,
                basis,
                shares: region.map(|_| shares).unwrap_or_default(),
            }
        };
        let effect = self.summaries.compute(work).await;
        Summary { is_incomplete: effect.is_none(), effect, stays }
    }
}

fn describe_gain(PoolForecast { name, pool, now, after }: PoolForecast) -> String {
    format!("; pool {pool} gets {} of {name} instead of {}", percent(after), percent(now))
}

pub(crate) fn affected_region(state: &State, command: &Command) -> Option<RegionId> {
    let target_region = |target: &OverrideTarget| match target {
        OverrideTarget::Region(region) | OverrideTarget::Pool(_, region) => Some(region.clone()),
        OverrideTarget::Endpoint(id) => state.config.endpoint(id).map(|(_, e)| e.region.clone()),
    };
    match command {
        Command::SetWeight(set) => Some(set.region.clone()),
        Command::Resume(resume) => Some(resume.region.clone()),
        Command::Relearn(relearn) if !relearn.clear => Some(relearn.region.clone()),
        Command::Switchover(switch) => Some(switch.region.clone()),
        Command::StartDrill(start) => Some(start.region.clone()),
        Command::SetOverride(set) => target_region(&set.target),
        Command::ClearOverride(clear) => target_region(&clear.target),
        Command::OverrideApp(change) => Some(change.region.clone()),
        Command::OverrideAddresses(change) => {
            let mut regions = change.regions(state);
            regions.pop_first().filter(|_| regions.is_empty())
        }
        _ => None,
    }
}

/// Describes the effect of a command on a region. `keeps_clients` is true if some clients stay on the region
/// because no other region can take them.
fn describe(
    before: &State,
    after: &State,
    region: &RegionId,
    command: &Command,
    movement: &Movement,
    keeps_clients: bool,
) -> String {
    let (moved, shares) = shares_of(&movement.touched);
    let at_site = SiteChange::between(before, after, region);
    let mut summary = if moved < NEGLIGIBLE_SHARE && at_site.is_some() {
        "no traffic moves between regions".to_owned()
    } else if moved < NEGLIGIBLE_SHARE {
        format!(
            "no traffic moves: {}",
            no_effect_reason(before, after, region, command, &shares, keeps_clients)
        )
    } else {
        let shares = at_site.as_ref().map_or_else(|| shares.clone(), |site| site.merge(&shares));
        // A region with only aliases to steered names has no share of its own.
        let Some(&own) = shares.get(region) else { return movement.total() };
        let replaces_weight =
            matches!(command, Command::SetWeight(set) if set.current(before).is_some());
        let until = describe_expiry(after, command).unwrap_or_default();
        let others = describe_other_regions(region, own, &shares, moved, movement.whole());
        // If some names have no other region, report that the region keeps their clients, even if its measured share is
        // zero. Those names may just have had no recent queries.
        let region_text = match own.after < NEGLIGIBLE_SHARE && keeps_clients {
            true => format!("{region} keeps only clients that no other region can take"),
            false => describe_region(region, own, replaces_weight, movement.whole()),
        };
        movement.qualify(&format!("{region_text}{until}; {others}"))
    };
    summary.extend(at_site.map(|change| format!("; {change}")));
    summary
}

/// The traffic that a change moves.
pub(super) struct Movement {
    all: Shift,
    /// The effect on the names with clients that move, or on all names if there are none.
    touched: Shift,
    /// Lists the touched names, unless they have all the traffic.
    names: Option<String>,
    /// The basis of `touched`.
    basis: Basis,
}

impl Movement {
    pub(super) fn new(
        measured: Option<Arc<Cells>>,
        uniform: &UniformDemand,
        now: &State,
        after: &State,
    ) -> Self {
        let seen = measured.as_ref().map(|cells| cells.shift(now, after));
        let all = seen.as_ref().map(|seen| seen.all.clone());
        let seen = seen.filter(|seen| !seen.names.is_empty());
        let basis = Basis::of_prediction(seen.is_some());
        let shifts = seen.unwrap_or_else(|| match &measured {
            Some(measured) => uniform.cells(now).missing_in(measured, now, after).shift(now, after),
            None => uniform.cells(now).shift(now, after),
        });
        let all = all.unwrap_or(shifts.all);
        let touched = if shifts.names.is_empty() { all.clone() } else { shifts.touched };
        let names = (touched != all).then(|| format_names(&Vec::from_iter(&shifts.names)));
        Self { all, touched, names, basis }
    }

    /// Describes the movement if it concerns only some names, which the totals of a plan would hide.
    pub(super) fn note(&self) -> Option<Finding> {
        self.names.as_ref().map(|_| Finding::reply(self.total()))
    }

    fn total(&self) -> String {
        match shares_of(&self.touched).0 {
            ..NEGLIGIBLE_SHARE => "no traffic moves".to_owned(),
            moved => self.qualify(&format!("{} of {} moves", percent(moved), self.whole())),
        }
    }

    fn whole(&self) -> &'static str {
        if self.names.is_some() { "this traffic" } else { "all traffic" }
    }

    fn qualify(&self, text: &str) -> String {
        let names = self.names.as_ref().map(|names| format!("for {names}: ")).unwrap_or_default();
        self.basis.label(&format!("{names}{text}"))
    }
}

/// Returns the share of the traffic that moves, and the share of each region.
fn shares_of(shift: &Shift) -> (f64, BTreeMap<RegionId, RegionShare>) {
    let total = shift.queries.max(f64::MIN_POSITIVE);
    let share =
        |load: &RegionLoad| RegionShare { before: load.now / total, after: load.after / total };
    (
        shift.moved / total,
        shift.regions.iter().map(|(id, load)| (id.clone(), share(load))).collect(),
    )
}

/// Returns whether any client in `cells` gets no healthy endpoint.
pub(super) fn has_failing_answers(cells: &Cells, state: &State) -> bool {
    let shares = ClientAnswers::shares_by_quality(cells, state);
    shares.failing + shares.fallback + shares.unanswered > 0.0
}

/// Returns the share of clients that get no healthy endpoint after a change. If the change raises that share, also
/// returns a description of their answers.
pub(crate) fn failing_after([before, after]: [(&Cells, &State); 2]) -> (f64, Option<String>) {
    let clients = |(cells, state)| {
        clients_now(&ClientAnswers::shares_by_quality(cells, state), Basis::Forecast)
    };
    let failing = |it: &ClientsNow| (it.failing + it.fallback + it.unanswered) / 100.0;
    // Endpoints without a health check are no harm that the change causes.
    let harmed = ClientsNow { unchecked: 0.0, ..clients(after) };
    let share = failing(&harmed);
    let has_risen =
        share > NEGLIGIBLE_SHARE && share > failing(&clients(before)) + NEGLIGIBLE_SHARE;
    (share, has_risen.then(|| harmed.describe_unhealthy()))
}

fn describe_expiry(state: &State, command: &Command) -> Option<String> {
    let for_ms = match command {
        Command::SetOverride(set) => set.for_ms,
        Command::OverrideApp(change) if change.kind.is_some() => change.for_ms,
        Command::OverrideAddresses(change) => match change.action {
            AddressAction::Set { for_ms, .. } => for_ms,
            AddressAction::Clear | AddressAction::Restore(_) => return None,
        },
        Command::SetWeight(set) => Some(set.limit.as_ref()?.for_ms),
        _ => return None,
    };
    let Some(for_ms) = for_ms else { return Some(" until cleared".to_owned()) };
    let ends_ms = i64::try_from(state.time_ms.saturating_add(for_ms)).ok()?;
    let ends = Timestamp::from_millisecond(ends_ms).ok()?;
    let day = if for_ms < SHOW_DATE_FROM_MS { "" } else { "%b %-d, " };
    Some(format!(" until {}", ends.strftime(&format!("{day}%H:%M UTC"))))
}

/// Describes the new share of a region. If the change replaces a runtime weight, states both shares, because a
/// percentage of the previous traffic would be mistaken for a percentage of the declared weight.
fn describe_region(
    region: &RegionId,
    RegionShare { before, after }: RegionShare,
    replaces_weight: bool,
    whole: &str,
) -> String {
    let (old_share, new_share) = (percent(before), percent(after));
    match (before < NEGLIGIBLE_SHARE, after < NEGLIGIBLE_SHARE) {
        (true, true) => format!("{region} gets no traffic, as before"),
        (false, true) => format!("{region} gets no traffic"),
        (true, false) => format!("{region} gets {new_share} of {whole}"),
        _ if (after - before).abs() < NEGLIGIBLE_SHARE => {
            format!("{region} keeps its {new_share} of {whole}")
        }
        _ if after < before && !replaces_weight => {
            format!("{region} keeps {} of its traffic", percent(after / before))
        }
        _ => format!("{region} gets {new_share} of {whole} instead of {old_share}"),
    }
}

/// Describes how much traffic moves, and which other regions gain or lose the most.
fn describe_other_regions(
    region: &RegionId,
    own: RegionShare,
    shares: &BTreeMap<RegionId, RegionShare>,
    moved: f64,
    whole: &str,
) -> String {
    let is_losing = own.after < own.before;
    let gain = |share: &RegionShare| {
        if is_losing { share.after - share.before } else { share.before - share.after }
    };
    let mut others: Vec<(&RegionId, f64)> = shares
        .iter()
        .filter(|(id, _)| *id != region)
        .map(|(id, share)| (id, gain(share)))
        .filter(|(_, gain)| *gain >= NEGLIGIBLE_SHARE)
        .collect();
    others.sort_by(|a, b| b.1.total_cmp(&a.1));
    let direction = if is_losing { "to" } else { "from" };
    let counterparts = match others.as_slice() {
        [] => String::new(),
        [(only, _)] => format!(", all {direction} {only}"),
        [(most, part), ..] if *part * 2.0 > moved => format!(", most {direction} {most}"),
        several => {
            let named = several.iter().take(LISTED_REGIONS_MAX).map(|(id, _)| id);
            format!(", {direction} {}", abbreviated_list(named, LISTED_REGIONS_MAX))
        }
    };
    let remaining = if own.after < NEGLIGIBLE_SHARE && own.before >= NEGLIGIBLE_SHARE {
        describe_remaining(shares)
    } else {
        String::new()
    };
    format!("{} of {whole} moves{counterparts}{remaining}", percent(moved))
}

fn describe_remaining(shares: &BTreeMap<RegionId, RegionShare>) -> String {
    let mut remaining: Vec<_> =
        shares.iter().filter(|(_, share)| share.after >= NEGLIGIBLE_SHARE).collect();
    remaining.sort_by(|a, b| b.1.after.total_cmp(&a.1.after));
    let named = remaining.iter().map(|(id, share)| format!("{id} {}", percent(share.after)));
    let named = abbreviated_list(named, LISTED_REGIONS_MAX);
    if named.is_empty() { "; no region remains".to_owned() } else { format!("; now {named}") }
}

fn is_target(pool: &Pool, target: &OverrideTarget) -> bool {
    match target {
        OverrideTarget::Region(_) => true,
        OverrideTarget::Pool(id, _) => pool.id == *id,
        OverrideTarget::Endpoint(id) => pool.endpoints.iter().any(|it| it.id == *id),
    }
}

fn no_effect_reason(
    before: &State,
    after: &State,
    region: &RegionId,
    command: &Command,
    shares: &BTreeMap<RegionId, RegionShare>,
    keeps_clients: bool,
) -> String {
    let app = before.app_of(command);
    let targets = command.override_targets(before);
    let weighted = if let Command::SetWeight(set) = command { set.pool.as_ref() } else { None };
    let is_concerned = |pool: &Pool| {
        (targets.is_empty() || targets.iter().any(|it| is_target(pool, it)))
            && weighted.is_none_or(|id| *id == pool.id)
            && (app.is_none() || before.apps.owner_of_pool(&pool.id) == app.as_ref())
    };
    let pools =
        || before.config.pools.values().filter(|pool| pool.reaches(region) && is_concerned(pool));
    let is_up = |state: &State, pool: &Arc<Pool>| {
        state.region_in(pool, region).is_up() || state.site_in(pool, region).is_up()
    };
    if before.config.names.is_empty() {
        return "no steered name is declared".to_owned();
    }
    if pools().next().is_none() {
        return format!("no pool has endpoints in {region}");
    }
    if matches!(command, Command::Resume(it) if it.as_standby) {
        return format!("{region} is a standby again");
    }
    if let Command::SetWeight(set) = command {
        let pool = set.parts(before).pop().and_then(|it| it.pool);
        let weight = |state: &State| match &pool {
            Some(pool) => (state.weight(pool, region), state.dial(pool, region)),
            None => {
                let first = pools().next().map(|pool| state.dial(&pool.id, region));
                (state.region_weight(region), first.unwrap_or(gslb_state::Dial::WHOLE))
            }
        };
        if weight(before) == weight(after) {
            return format!("the weight of {region} is already {}", weight(after).0);
        }
    }
    if matches!(command, Command::Switchover(_))
        || pools().any(|it| after.single_site(it) == Some(region))
    {
        return format!("{region} is the active site");
    }
    if !pools().any(|pool| is_up(before, pool) || is_up(after, pool)) {
        return outage_reason(
            if command.clears_overrides() { after } else { before },
            region,
            &is_concerned,
        );
    }
    let recovered = |pool: &Arc<Pool>| {
        let mut waiting =
            pool.regions().into_iter().filter(|id| after.awaits_failback(&pool.id, id));
        waiting.find(|id| *id != region && after.site(pool, id).is_eligible()).cloned()
    };
    // The shares cover all names, and mean nothing if the concerned pools have left the region.
    let has_left = pools().all(|pool| after.awaits_failback(&pool.id, region));
    match shares.get(region).filter(|_| keeps_clients || !has_left) {
        Some(own) if own.after > 1.0 - NEGLIGIBLE_SHARE => match pools().find_map(recovered) {
            Some(other) => format!("{region} keeps its clients while {other} awaits failback"),
            None => format!("{region} is the only region that is up for its clients"),
        },
        _ if keeps_clients => format!("{region} keeps the clients that no other region can take"),
        Some(own) if own.after >= NEGLIGIBLE_SHARE => {
            format!("{region} keeps its {}", percent(own.after))
        }
        _ if pools().any(|pool| after.awaits_failback(&pool.id, region)) => {
            let waiting = pools().filter(|pool| after.awaits_failback(&pool.id, region));
            format!("{region} {}", awaits_failback(after, region, waiting.map(|it| &it.id)))
        }
        _ => format!("every client prefers other regions to {region}"),
    }
}

/// Describes why a region was already out of service before a change. Used if the region is out of service in all of
/// its pools both before and after the change.
fn outage_reason(state: &State, region: &RegionId, is_concerned: &dyn Fn(&Pool) -> bool) -> String {
    let region_override = state.overrides.get(&OverrideTarget::Region(region.clone()));
    let takes_out = |set: &&Override| set.kind != OverrideKind::ForceUp;
    // Narrower overrides are the reason only if they cover every endpoint.
    let endpoints =
        state.config.endpoints().filter(|(pool, it)| it.is_in(region) && is_concerned(pool));
    let narrower: Option<Vec<&Override>> = endpoints
        .map(|(pool, it)| Some(state.override_for(pool, it)?.0).filter(takes_out))
        .collect();
    match region_override.filter(takes_out).or_else(|| narrower?.first().copied()) {
        Some(set) => {
            let action = if set.kind == OverrideKind::Drain { "drained" } else { "forced down" };
            format!("{region} was {action} already, by {} ({})", set.owner, set.reason)
        }
        None if state.drills.running.values().any(|drill| drill.region == *region) => {
            format!("{region} is out already, for a drill")
        }
        None => format!("{region} is down already: its health checks fail"),
    }
}

pub(crate) fn percent(part: f64) -> String {
    Rounding::TenthsIfSmall.format(part * 100.0)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::capacity::uniform::UniformDemand;
    use crate::control::live::test_node::as_served;
    use crate::control::live::test_node::{declared, set_weight};
    use gslb_state::Generation;
    use gslb_state::command::{ClearOverride, PutConfig};
    use gslb_test_traffic::TrafficFile;

    fn traffic_file() -> TrafficFile {
        let mut file = TrafficFile::default();
        file.zone("shop.example")
            .records("@ 60 SOA ns h 1 2 3 4 5\n@ 60 NS ns\nns 60 A 192.0.2.53\n");
        for region in ["fra", "iad", "sin", "spare"] {
            file.region(region);
        }
        file.pool("web");
        file.endpoint("f1", "fra").address("192.0.2.1");
        file.endpoint("f2", "fra").address("192.0.2.2");
        file.endpoint("i1", "iad").address("192.0.2.3");
        file.endpoint("s1", "sin").address("192.0.2.4");
        file.policy("order");
        file.filter("failover").strings("order", ["fra", "iad", "sin"]);
        file.name("www.shop.example", "web").policy("order");
        file
    }

    fn state() -> State {
        state_from(&traffic_file().finish())
    }

    fn state_from(text: &str) -> State {
        let config = declared(text).config;
        let state = State { generation: Generation::NEWEST, ..State::default() };
        state.dry_run(Command::PutConfig(PutConfig::new(config))).unwrap()
    }

    fn drain(target: OverrideTarget) -> Command {
        let (kind, reason, for_ms) = (OverrideKind::Drain, "x".to_owned(), Some(60_000));
        Command::SetOverride(gslb_state::command::SetOverride { target, kind, reason, for_ms })
    }

    fn summary_of(before: &State, command: &Command) -> String {
        let after = before.dry_run(command).unwrap();
        let region = affected_region(before, command).unwrap();
        let uniform = UniformDemand::default();
        let movement = Movement::new(Some(uniform.cells(before)), &uniform, before, &after);
        describe(before, &after, &region, command, &movement, false)
    }

    #[test]
    fn summary_is_about_the_names_that_move() {
        let mut file = traffic_file();
        file.pool("small");
        file.endpoint("a", "fra").address("192.0.2.8");
        file.endpoint("b", "iad").address("192.0.2.9");
        file.name("small.shop.example", "small").policy("order");
        let (before, uniform) = (state_from(&file.finish()), UniformDemand::default());
        let after = before.dry_run(drain(OverrideTarget::Endpoint("a".parse().unwrap()))).unwrap();
        for (queried, is_assumed) in [(&before, false), (&state(), true)] {
            let movement =
                Movement::new(Some(Arc::new(Cells::uniform(queried))), &uniform, &before, &after);
            assert!(
                movement.total().starts_with("for small.shop.example: 100 % of this traffic moves")
            );
            assert_eq!(
                (movement.basis == Basis::Assumed, movement.all.moved == 0.0),
                (is_assumed, is_assumed)
            );
        }
    }

    #[test]
    fn summary_mentions_clients_that_stay() {
        let mut file = traffic_file();
        file.pool("old");
        file.endpoint("o1", "fra").address("192.0.2.9");
        file.name("old.shop.example", "old");
        let text = file.finish();
        let cells = UniformDemand::default().cells(&state());
        let state = state_from(&text);
        let command = drain(OverrideTarget::Region("fra".parse().unwrap()));
        let after = state.dry_run(&command).unwrap();
        let region = "fra".parse().unwrap();
        let stays = staying_after(&as_served(&state), &as_served(&after), Some(&region));
        assert_eq!(
            StayingNames::describe(&stays),
            ["clients of pool old (old.shop.example) stay on fra: no other region can take them"]
        );
        // The measured demand has queries only for www.shop.example, none for old.shop.example. The summary must still
        // report that region `fra` keeps some clients.
        let movement = Movement::new(Some(cells), &UniformDemand::default(), &state, &after);
        let summary = describe(&state, &after, &region, &command, &movement, true);
        let expected = "fra keeps only clients that no other region can take until 00:01 UTC; 100 % of all traffic moves, \
                        all to iad; now iad 100 %";
        assert_eq!(summary, Basis::Forecast.label(expected));
    }

    #[test]
    fn summary_describes_moved_traffic_or_reason() {
        let state = state();
        let region = |id: &str| OverrideTarget::Region(id.parse().unwrap());
        let reduced = state.dry_run(set_weight("fra", 20)).unwrap();
        let drained = state.dry_run(drain(region("fra"))).unwrap();
        let clear =
            Command::ClearOverride(ClearOverride { target: region("fra"), reason: String::new() });
        for (before, command, expected) in [
            (
                &state,
                set_weight("fra", 20),
                "fra keeps 20 % of its traffic; 80 % of all traffic moves, all to iad",
            ),
            (
                &reduced,
                set_weight("iad", 50),
                "iad keeps 50 % of its traffic; 40 % of all traffic moves, all to sin",
            ),
            (
                &reduced,
                set_weight("fra", 50),
                "fra gets 50 % of all traffic instead of 20 %; 30 % of all traffic moves, all from iad",
            ),
            (
                &state,
                drain(region("fra")),
                "fra gets no traffic until 00:01 UTC; 100 % of all traffic moves, all to iad; now iad 100 %",
            ),
            (
                &drained,
                clear,
                "fra gets 100 % of all traffic; 100 % of all traffic moves, all from iad",
            ),
            (&state, set_weight("fra", 100), "no traffic moves: the weight of fra is already 100"),
            (
                &state,
                set_weight("sin", 20),
                "no traffic moves: every client prefers other regions to sin",
            ),
            (&drained, set_weight("fra", 20), "no traffic moves: fra was drained already, by  (x)"),
            (&state, set_weight("spare", 20), "no traffic moves: no pool has endpoints in spare"),
            (
                &state,
                drain(OverrideTarget::Endpoint("f1".parse().unwrap())),
                "no traffic moves: fra is the only region that is up for its clients",
            ),
        ] {
            let has_shares = expected.contains('%');
            let expected =
                if has_shares { Basis::Forecast.label(expected) } else { expected.to_owned() };
            assert_eq!(summary_of(before, &command), expected, "{}", command.summary());
        }
    }

    #[test]
    fn percent_formatting() {
        for (part, text) in
            [(0.2, "20 %"), (0.0333, "3.3 %"), (0.05, "5 %"), (0.16667, "17 %"), (1.0, "100 %")]
        {
            assert_eq!(percent(part), text);
        }
    }
}
