//! Suggests `--app` to a caller who has one app. A change never implies the option, so that a command means the same
//! for every caller.

use crate::change::quoted;
use crate::client::STATUS_TIMEOUT;
use crate::{CtlError, Session};
use clap::ArgMatches;
use gslb_api::operations::{GetHealth, GetIdentity};
use gslb_api::{ErrorCode, HealthParams, WhoReply};
use gslb_state::AddressRange;

/// A change that `--app` would narrow, but that lacks the option.
#[derive(Debug)]
pub(super) enum MissingApp {
    /// An apply or a bare undo, which would change the main file.
    File,
    /// A change of this region, endpoint or address.
    Target(String),
}

impl MissingApp {
    pub(super) fn find(matches: &ArgMatches) -> Option<Self> {
        let (name, inner) = matches.subcommand()?;
        let value = |id| Some(inner.try_get_raw(id).ok()??.next()?.to_str()?.to_owned());
        match name {
            "drill" | "schedule" => Self::find(inner),
            _ if ["app", "pool", "zone", "revision"].into_iter().any(|id| value(id).is_some()) => {
                None
            }
            "apply" | "undo" => Some(Self::File),
            "drain" | "force" | "clear" => value("target").map(Self::Target),
            "set-weight" => value("words").filter(|word| !word.contains('=')).map(Self::Target),
            "failback" | "relearn" | "pause-probes" | "start" | "add" => {
                value("region").map(Self::Target)
            }
            _ => None,
        }
    }

    /// Adds the complete command to an error. The exit code stays the same.
    pub(super) async fn advise(&self, session: &Session, error: CtlError) -> CtlError {
        let is_relevant = match (self, error.body().code) {
            (_, ErrorCode::Forbidden) => true,
            (Self::File, code) => [ErrorCode::Invalid, ErrorCode::Conflict].contains(&code),
            _ => false,
        };
        let advice = if is_relevant { self.advice(session).await } else { None };
        match (error, advice) {
            (CtlError::InvalidConfig(errors), Some(advice)) if !session.output.json => {
                CtlError::Usage(format!(
                    "as the main file, this file has {}; nothing was changed\n{advice}",
                    crate::print::plural(errors.len(), "error")
                ))
            }
            (CtlError::Refused { status, mut body }, Some(advice)) => {
                body.message += &format!("\n{advice}");
                body.faults.retain(|_| session.output.json);
                CtlError::Refused { status, body }
            }
            (error, _) => error,
        }
    }

    async fn advice(&self, session: &Session) -> Option<String> {
        let client = session.client().ok()?;
        let WhoReply { name, grant, .. } =
            client.call_within(GetIdentity, &(), STATUS_TIMEOUT).await.ok()?;
        let [app] = grant.apps.as_slice() else { return None };
        let would_help = match self {
            Self::File => grant.zones.is_empty() && grant.regions.is_empty(),
            Self::Target(target) if target.parse::<AddressRange>().is_ok() => true,
            Self::Target(target) => {
                let params = HealthParams {
                    region: target.clone(),
                    app: app.parse().ok(),
                    ..HealthParams::default()
                };
                !client.get_with(GetHealth, &params).await.ok()?.endpoints.is_empty()
            }
        };
        let mut words =
            Vec::from_iter(session.args.iter().skip(1).map(|arg| quoted(&arg.to_string_lossy())));
        let at = words.iter().position(|word| word == "--").unwrap_or(words.len());
        words.insert(at, format!("--app {}", quoted(app)));
        would_help.then(|| {
            format!(
                "{name} is limited to app {app}. To change only that app:\n  gslbctl {}",
                words.join(" ")
            )
        })
    }
}
