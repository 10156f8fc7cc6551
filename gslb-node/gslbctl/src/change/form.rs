//! The form for changing a region or shifting a pool, shared by the console and `top`. It converts to an API request or a `gslbctl`
//! command line.

use crate::traffic::set_weight::{NewWeight, split_weights, weight};
use crate::traffic::shift::per_mille;
use gslb_api::shell::quoted;
use gslb_api::{AcceptRequest, PauseProbesRequest, RelearnRequest};
use gslb_api::{
    ChangeRequest, ClearRequest, DrillRequest, OverrideRequest, OverrideWord, PlanReply,
    ResumeRequest, ShiftRequest, SplitRequest, SwitchoverRequest, WeightRequest,
};
use gslb_model::{DnsName, RegionId};
use serde::Deserialize;
use std::fmt::Display;
use std::str::FromStr;

/// The fields of the change form, as the browser submits them.
#[derive(Clone, Debug, Default, Deserialize)]
pub(crate) struct ChangeForm {
    #[serde(default)]
    pub(crate) region: String,
    /// Limits the change to the region's endpoints in this app.
    #[serde(default)]
    pub(crate) app: String,
    /// The endpoint that an override applies to, instead of the region.
    #[serde(default)]
    pub(crate) endpoint: String,
    #[serde(default)]
    pub(crate) action: String,
    #[serde(default)]
    pub(crate) weight: String,
    /// The unit that follows the number of the weight slider: `%`, or empty for a plain weight.
    #[serde(default)]
    pub(crate) weight_unit: String,
    /// The steered name and the pool of a shift. `weight` is then the share in percent, or empty to clear the shift.
    /// For a split, `weight` has the weights as in `old=95 new=5`, or is empty to clear the split. For other actions,
    /// `pool` limits the change.
    #[serde(default)]
    pub(crate) name: String,
    #[serde(default)]
    pub(crate) pool: String,
    #[serde(rename = "for", default)]
    pub(crate) lasts: String,
    /// The duration of a weight. Empty means no expiry, and `None` that the user has not chosen one.
    #[serde(default)]
    pub(crate) weight_for: Option<String>,
    /// Ramp time over which a drill moves traffic away. Empty means immediately.
    #[serde(default)]
    pub(crate) ramp: String,
    #[serde(default)]
    pub(crate) abort_if: String,
    #[serde(default)]
    pub(crate) reason: String,
    /// The "override safety rules" checkbox. Browsers send the field only if the box is checked.
    #[serde(default)]
    pub(crate) override_safety: Option<String>,
    /// The "emergency change" checkbox, which is offered while there is no quorum.
    #[serde(default)]
    pub(crate) emergency: Option<String>,
    /// The [`Self::fingerprint`] of the last preview that the page has received. The submit button sends it.
    #[serde(default)]
    pub(crate) previewed: Option<String>,
}

/// The action that shifts a pool of a name instead of changing a region.
const SHIFT: &str = "shift";
/// The action that sets the weights of all regions of a pool.
const SPLIT: &str = "split";
/// The action that makes the region the active site of a name.
const SWITCHOVER: &str = "switchover";

/// The actions on a region, as pairs of URL parameter value and label.
pub(crate) const ACTIONS: [(&str, &str); 11] = [
    ("drain", "Drain"),
    ("weight", "Set weight"),
    ("down", "Force down"),
    ("up", "Force up"),
    ("clear", "Clear drain or force"),
    ("unweight", "Clear weight"),
    ("resume", "Fail back"),
    ("relearn", "Accept as normal"),
    ("unfreeze", "Release the brake of a pool"),
    ("unpause", "Resume probes"),
    ("drill", "Drill"),
];

/// The choices for a drill's ramp time, as pairs of form value and label.
pub(crate) const RAMPS: [(&str, &str); 5] =
    [("", "at once"), ("1m", "1m"), ("5m", "5m"), ("15m", "15m"), ("1h", "1h")];

/// The choices for the duration of a drain or a forced state.
pub(crate) const TIMES: [&str; 6] = ["30m", "1h", "2h", "4h", "24h", "72h"];

impl ChangeForm {
    /// Returns whether the action can be an emergency change.
    pub(crate) fn allows_emergency(&self) -> bool {
        !matches!(
            self.action.as_str(),
            "resume" | "relearn" | "drill" | "unfreeze" | "unpause" | SHIFT | SPLIT | SWITCHOVER
        )
    }

    pub(crate) fn is_shift(&self) -> bool {
        self.action == SHIFT
    }

    pub(crate) fn is_split(&self) -> bool {
        self.action == SPLIT
    }

    pub(crate) fn is_switchover(&self) -> bool {
        self.action == SWITCHOVER
    }

    pub(crate) fn weight_duration(&self) -> Option<String> {
        non_blank(self.weight_for.as_deref()?)
    }

    fn parse_name(&self) -> Result<DnsName, String> {
        self.name.parse().map_err(|error| format!("name {:?}: {error}", self.name))
    }

    /// Returns the endpoint, if the action can have one. The browser also submits the hidden fields of other actions.
    pub(crate) fn endpoint(&self) -> Option<String> {
        let is_override = matches!(self.action.as_str(), "drain" | "down" | "up" | "clear");
        if is_override { non_blank(&self.endpoint) } else { None }
    }

    fn target(&self) -> String {
        self.endpoint().unwrap_or_else(|| self.region.clone())
    }

    /// Refuses a form in which one field would make another one ineffective.
    fn check_limits(&self) -> Result<(), String> {
        let pool = non_blank(&self.pool);
        if self.action == "unpause" && pool.is_some() {
            return Err("probes are resumed for a region or an app, and not for a pool".to_owned());
        }
        if [non_blank(&self.app), pool, self.endpoint()].iter().flatten().count() > 1 {
            return Err("fill in only one of the app, the pool and the endpoint".to_owned());
        }
        Ok(())
    }

    /// Returns the pool or else the app that limits the change, with the name of its option.
    fn limit(&self) -> Option<(&'static str, String)> {
        let pool = non_blank(&self.pool);
        let limit = pool.map(|id| ("pool", id)).or_else(|| Some(("app", non_blank(&self.app)?)));
        limit.filter(|_| !self.is_shift() && !self.is_split() && !self.is_switchover())
    }

    fn limited_to<Id: FromStr<Err: Display>>(&self, kind: &str) -> Result<Option<Id>, String> {
        let found = self.limit().filter(|(own, _)| *own == kind);
        found
            .map(|(_, id)| id.parse().map_err(|error| format!("{kind} {id:?}: {error}")))
            .transpose()
    }

    fn override_request(&self, kind: OverrideWord) -> Result<ChangeRequest, String> {
        Ok(ChangeRequest::Override(OverrideRequest {
            target: self.target(),
            pool: self.limited_to("pool")?,
            app: self.limited_to("app")?,
            kind,
            reason: self.reason.trim().to_owned(),
            lasts: non_blank(&self.lasts),
            permanent: false,
            expect: None,
            override_safety: self.override_safety.is_some(),
            emergency: self.is_emergency(),
        }))
    }

    fn weight_request(&self, region: RegionId) -> Result<ChangeRequest, String> {
        let weight = (self.action == "weight").then(|| self.parse_weight()).transpose()?;
        Ok(ChangeRequest::Weight(WeightRequest {
            region,
            pool: self.limited_to("pool")?,
            app: self.limited_to("app")?,
            weight: weight.and_then(NewWeight::absolute),
            percent: weight.and_then(NewWeight::percent),
            lasts: self.weight_duration().filter(|_| weight.is_some()),
            reason: self.reason.trim().to_owned(),
            expect: None,
            override_safety: self.override_safety.is_some(),
            emergency: self.is_emergency(),
        }))
    }

    fn shift_request(&self) -> Result<ChangeRequest, String> {
        let share = non_blank(&self.weight).map(|percent| per_mille(&format!("{percent}%")));
        Ok(ChangeRequest::Shift(ShiftRequest {
            name: self.parse_name()?,
            pool: self.pool.parse().map_err(|error| format!("pool {:?}: {error}", self.pool))?,
            lasts: non_blank(&self.lasts).filter(|_| share.is_some()),
            per_mille: share.transpose()?,
            reason: self.reason.trim().to_owned(),
            expect: None,
            override_safety: self.override_safety.is_some(),
        }))
    }

    fn split_request(&self) -> Result<ChangeRequest, String> {
        let weights = non_blank(&self.weight).map(|text| split_weights(&text)).transpose()?;
        Ok(ChangeRequest::Split(SplitRequest {
            pool: self.pool.parse().map_err(|error| format!("pool {:?}: {error}", self.pool))?,
            lasts: non_blank(&self.lasts).filter(|_| weights.is_some()),
            weights,
            reason: self.reason.trim().to_owned(),
            expect: None,
            override_safety: self.override_safety.is_some(),
        }))
    }

    pub(crate) fn is_emergency(&self) -> bool {
        self.emergency.is_some() && self.allows_emergency()
    }

    pub(crate) fn request(&self) -> Result<ChangeRequest, String> {
        if self.is_shift() {
            return self.shift_request();
        }
        if self.is_split() {
            return self.split_request();
        }
        self.check_limits()?;
        let region: RegionId =
            self.region.parse().map_err(|error| format!("region {:?}: {error}", self.region))?;
        let (reason, override_safety) =
            (self.reason.trim().to_owned(), self.override_safety.is_some());
        let emergency = self.is_emergency();
        let (target, pool, app) =
            (self.target(), self.limited_to("pool")?, self.limited_to("app")?);
        Ok(match self.action.as_str() {
            "drain" => self.override_request(OverrideWord::Drain)?,
            "down" => self.override_request(OverrideWord::ForceDown)?,
            "up" => self.override_request(OverrideWord::ForceUp)?,
            "weight" | "unweight" => self.weight_request(region)?,
            "clear" => ChangeRequest::Clear(ClearRequest {
                target,
                pool,
                app,
                reason,
                override_safety,
                emergency,
                expect: None,
            }),
            "unfreeze" => ChangeRequest::Accept(AcceptRequest {
                pool: pool.ok_or("a pool is missing")?,
                reason,
            }),
            "unpause" => {
                ChangeRequest::PauseProbes(PauseProbesRequest { region, app, lasts: None, reason })
            }
            "resume" => ChangeRequest::Resume(ResumeRequest {
                region,
                app,
                pool,
                standby: false,
                reason,
                override_safety,
            }),
            "relearn" => ChangeRequest::Relearn(RelearnRequest {
                region,
                pool,
                app,
                clear: false,
                reason,
                override_safety,
            }),
            SWITCHOVER => ChangeRequest::Switchover(SwitchoverRequest {
                name: self.parse_name()?,
                region,
                reason,
                override_safety,
            }),
            "drill" => ChangeRequest::Drill(DrillRequest {
                region,
                pool,
                app,
                lasts: self.lasts.clone(),
                ramp: non_blank(&self.ramp),
                abort_if: non_blank(&self.abort_if),
                reason,
                override_safety,
            }),
            other => return Err(format!("unknown action {other:?}")),
        })
    }

    /// Returns a runtime weight as it is written on the command line.
    fn weight_with_unit(&self) -> String {
        format!("{}{}", self.weight.trim(), self.weight_unit)
    }

    fn parse_weight(&self) -> Result<NewWeight, String> {
        let text = self.weight_with_unit();
        weight(&text).map_err(|error| format!("{text:?} is not a valid weight: {error}"))
    }

    /// Builds the request for a preview. Unlike `request`, fills in a placeholder if the reason is empty.
    pub(crate) fn preview(&self) -> Result<ChangeRequest, String> {
        let reason = match self.reason.trim() {
            "" => "preview",
            reason => reason,
        };
        Self { reason: reason.to_owned(), ..self.clone() }.request()
    }

    /// Returns a text that is equal for two forms only if they request the same change. It omits the reason and the
    /// checkboxes, which users fill in after they have read the preview. It is empty if the form is invalid.
    pub(crate) fn fingerprint(&self) -> String {
        let bare =
            Self { reason: String::new(), override_safety: None, emergency: None, ..self.clone() };
        let Ok(request) = bare.request() else { return String::new() };
        serde_json::to_string(&request).unwrap_or_default()
    }

    /// Returns the label of the submit button.
    pub(crate) fn title(&self) -> String {
        let action = ACTIONS.iter().find(|(word, _)| *word == self.action);
        let action = action.map_or("Change", |(_, title)| title);
        let region = self.limit().map(|(kind, id)| format!("{kind} {id} in ")).unwrap_or_default()
            + &self.target();
        match self.action.as_str() {
            "weight" => {
                let duration =
                    self.weight_duration().map(|it| format!(" for {it}")).unwrap_or_default();
                format!("Set the weight of {region} to {}{duration}", self.weight_with_unit())
            }
            SHIFT => match non_blank(&self.weight) {
                Some(percent) => format!("Give {} {percent} % of {}", self.pool, self.name),
                None => format!("Clear the shift of {} in {}", self.pool, self.name),
            },
            SPLIT => match non_blank(&self.weight) {
                Some(weights) => format!("Split pool {} as {weights}", self.pool),
                None => format!("Clear the split of pool {}", self.pool),
            },
            "clear" => format!("Clear the override of {region}"),
            "unweight" => format!("Clear the weight of {region}"),
            "unfreeze" => format!("Release the brake of pool {}", self.pool),
            "unpause" => format!("Resume the probes of {region}"),
            SWITCHOVER => format!("Switch {} to {region}", self.name),
            "relearn" => format!("Accept the response times and errors of {region}"),
            "resume" => format!("Fail back to {region}"),
            "drill" => format!("Start a drill on {region} for {}", self.lasts),
            _ => format!("{action} {region} for {}", self.lasts),
        }
    }

    /// Summarizes the predicted effect of the change in one sentence.
    pub(crate) fn outcome(&self, plan: &PlanReply, is_refused: bool) -> String {
        let title = self.title();
        let (all, moved) = (plan.forecast.queries, plan.forecast.moved.values().sum::<f64>());
        match () {
            () if is_refused => format!("{title}: this would be refused."),
            () if self.is_shift() || self.is_switchover() || plan.settings.is_some() => {
                format!("{title}.")
            }
            () if all <= 0.0 => format!("{title}: no recent queries, so the effect is unknown."),
            () if plan.answers.is_some() => {
                format!("{title}: clients stay in their regions, but some answers change.")
            }
            () if moved / all < 0.005 => format!("{title}: no clients would move."),
            () => format!("{title}: {:.0} % of all clients would move.", 100.0 * moved / all),
        }
    }

    pub(crate) fn command(&self) -> String {
        let (region, limit) =
            (quoted(&self.target()), self.limit().filter(|_| self.action != "unfreeze"));
        let limit =
            limit.map(|(kind, id)| format!(" --{kind} {}", quoted(&id))).unwrap_or_default();
        let reason = match self.reason.trim() {
            "" => "--reason \"...\"".to_owned(),
            // A separate word that starts with a dash would be read as a flag.
            reason if reason.starts_with('-') => format!("--reason={}", quoted(reason)),
            reason => format!("--reason {}", quoted(reason)),
        };
        let arguments = match self.action.as_str() {
            "weight" => {
                let duration = self.weight_duration().map(|it| format!(" --for {}", quoted(&it)));
                format!(
                    "set-weight {region} {}{}",
                    quoted(&self.weight_with_unit()),
                    duration.unwrap_or_default()
                )
            }
            "down" | "up" => {
                format!("force {region} {} --for {}", self.action, quoted(&self.lasts))
            }
            SHIFT => {
                let share = match (non_blank(&self.weight), non_blank(&self.lasts)) {
                    (None, _) => "--clear".to_owned(),
                    (Some(percent), None) => quoted(&format!("{percent}%")),
                    (Some(percent), Some(time)) => {
                        format!("{} --for {}", quoted(&format!("{percent}%")), quoted(&time))
                    }
                };
                format!("shift {} {} {share}", quoted(&self.name), quoted(&self.pool))
            }
            SPLIT => {
                let words = Vec::from_iter(self.weight.split_whitespace().map(quoted)).join(" ");
                let to = match non_blank(&self.lasts) {
                    _ if words.is_empty() => "--clear".to_owned(),
                    Some(time) => format!("{words} --for {}", quoted(&time)),
                    None => words,
                };
                format!("set-weight --pool {} {to}", quoted(&self.pool))
            }
            "clear" => format!("clear {region}"),
            "unweight" => format!("set-weight {region} --clear"),
            "unfreeze" => format!("unfreeze {}", quoted(&self.pool)),
            "unpause" => format!("pause-probes {region} --clear"),
            SWITCHOVER => format!("switchover {} {region}", quoted(&self.name)),
            "relearn" => format!("relearn {region}"),
            "resume" => format!("failback {region}"),
            "drill" => {
                let ramp = non_blank(&self.ramp).map(|ramp| format!(" --ramp {}", quoted(&ramp)));
                let abort = non_blank(&self.abort_if)
                    .map(|condition| format!(" --abort-if {}", quoted(&condition)));
                let (ramp, abort) = (ramp.unwrap_or_default(), abort.unwrap_or_default());
                format!("drill start {region} --for {}{ramp}{abort}", quoted(&self.lasts))
            }
            _ => format!("drain {region} --for {}", quoted(&self.lasts)),
        };
        let safety = if self.override_safety.is_some() { " --override-safety" } else { "" };
        let emergency = if self.is_emergency() { " --emergency" } else { "" };
        format!("gslbctl {arguments}{limit} {reason}{safety}{emergency} --wait")
    }
}

/// Returns the trimmed text of a form field, or `None` if the field is blank.
fn non_blank(text: &str) -> Option<String> {
    Some(text.trim().to_owned()).filter(|text| !text.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn form(action: &str) -> ChangeForm {
        ChangeForm {
            region: "fra".into(),
            action: action.into(),
            weight: "20".into(),
            lasts: "2h".into(),
            reason: "it's $HOME".into(),
            override_safety: None,
            ..ChangeForm::default()
        }
    }

    #[test]
    fn weight_can_be_a_percentage() {
        let form = ChangeForm { weight_unit: "%".into(), ..form("weight") };
        let Ok(ChangeRequest::Weight(request)) = form.request() else { panic!("{form:?}") };
        assert_eq!((request.weight, request.percent), (None, Some(20)));
        assert!(form.command().starts_with("gslbctl set-weight fra 20% "), "{}", form.command());
    }

    #[test]
    fn every_action_has_request_title_and_command() {
        for (action, command) in [
            ("drain", "gslbctl drain fra --for 2h"),
            ("weight", "gslbctl set-weight fra 20"),
            ("down", "gslbctl force fra down --for 2h"),
            ("up", "gslbctl force fra up --for 2h"),
            ("clear", "gslbctl clear fra"),
            ("relearn", "gslbctl relearn fra"),
            ("resume", "gslbctl failback fra"),
            ("unpause", "gslbctl pause-probes fra --clear"),
            ("unweight", "gslbctl set-weight fra --clear"),
            ("drill", "gslbctl drill start fra --for 2h"),
        ] {
            let form = form(action);
            assert!(form.request().is_ok() && form.title().contains("fra"), "{action}");
            assert_eq!(form.command(), format!("{command} --reason 'it'\\''s $HOME' --wait"));
        }

        let ramp =
            ChangeForm { ramp: "5m".into(), abort_if: "share(iad)>60%".into(), ..form("drill") };
        let command =
            "gslbctl drill start fra --for 2h --ramp 5m --abort-if 'share(iad)>60%' --reason";
        assert!(ramp.command().starts_with(command), "{}", ramp.command());
        let overriding = ChangeForm { override_safety: Some("yes".into()), ..form("clear") };
        assert!(overriding.command().ends_with(" --override-safety --wait"));
    }

    #[test]
    fn changes_are_limited_to_an_app_and_only_overrides_to_an_endpoint() {
        let of_app = |action| ChangeForm { app: "shop".into(), ..form(action) };
        let ChangeRequest::Override(drain) = of_app("drain").request().unwrap() else { panic!() };
        assert_eq!((drain.target.as_str(), drain.app), ("fra", "shop".parse().ok()));
        assert_eq!(of_app("drain").title(), "Drain app shop in fra for 2h");
        assert!(of_app("clear").command().starts_with("gslbctl clear fra --app shop --reason"));
        let of_endpoint = |action| ChangeForm { endpoint: "web-1".into(), ..form(action) };
        assert!(of_endpoint("down").command().starts_with("gslbctl force web-1 down"));
        assert_eq!(of_endpoint("weight").command(), form("weight").command());
        for action in ["weight", "unweight", "resume", "drill", "unpause"] {
            assert!(of_app(action).command().contains(" --app shop "), "{action}");
            assert!(
                serde_json::to_string(&of_app(action).request().unwrap())
                    .unwrap()
                    .contains(r#""app":"shop""#)
            );
        }
    }

    #[test]
    fn emergency_applies_to_overrides_and_a_weight_has_only_its_own_duration() {
        let checked = |action| ChangeForm { emergency: Some("yes".into()), ..form(action) };
        for (action, _) in ACTIONS {
            let pool = if action == "unpause" { "" } else { "web" };
            let form = ChangeForm { pool: pool.into(), ..checked(action) };
            let expected = !["resume", "relearn", "drill", "unpause", "unfreeze"].contains(&action);
            assert_eq!(form.request().unwrap().is_emergency(), expected, "{action}");
            assert_eq!(form.command().contains(" --emergency "), expected, "{action}");
        }
        let timed =
            ChangeForm { weight_for: Some("2h".into()), lasts: "1h".into(), ..form("weight") };
        for (form, lasts) in
            [(checked("weight"), None), (timed, Some("2h")), (form("weight"), None)]
        {
            let ChangeRequest::Weight(weight) = form.request().unwrap() else { panic!() };
            assert_eq!(weight.lasts.as_deref(), lasts);
            assert_eq!(form.command().contains(" --for 2h "), lasts.is_some());
        }
    }

    #[test]
    fn fingerprint_follows_the_change_but_not_its_reason_or_checkboxes() {
        let previewed = form("drill").fingerprint();
        for changed in [
            ChangeForm { region: "iad".into(), ..form("drill") },
            ChangeForm { lasts: "4h".into(), ..form("drill") },
            ChangeForm { ramp: "5m".into(), ..form("drill") },
            ChangeForm { abort_if: "share(iad)>60%".into(), ..form("drill") },
        ] {
            assert_ne!(changed.fingerprint(), previewed, "{changed:?}");
        }

        let completed = ChangeForm {
            reason: "INC-7".into(),
            override_safety: Some("yes".into()),
            emergency: Some("yes".into()),
            // A drain has no weight, but the browser also submits hidden fields.
            weight: "70".into(),
            ..form("drain")
        };
        assert_eq!(completed.fingerprint(), form("drain").fingerprint());
    }

    #[test]
    fn form_errors_name_the_invalid_value() {
        let error = |form: ChangeForm| form.request().unwrap_err();
        assert!(error(ChangeForm { weight: "many".into(), ..form("weight") }).contains("many"));
        assert!(error(ChangeForm { region: "a b".into(), ..form("drain") }).contains("a b"));
        let both = ChangeForm { app: "shop".into(), pool: "web".into(), ..form("drain") };
        assert!(error(both).contains("only one of"));
        let dashed = ChangeForm { reason: "-x".into(), ..form("drain") };
        assert!(dashed.command().contains(" --reason=-x "));
        assert!(error(form("explode")).contains("explode"));
        let without_reason = ChangeForm { reason: " ".into(), ..form("weight") };
        let ChangeRequest::Weight(weight) = without_reason.preview().unwrap() else { panic!() };
        assert_eq!(weight.reason, "preview");
    }
}
