//! Refreshes a zone: compares the serials of its primaries with the cluster's copy, and transfers the zone from the
//! primary with the highest serial (RFC 1034 4.3.5).

use super::client::Client;
use super::survey::{Hints, Survey};
use crate::probe::TlsSettings;
use crate::tsig::keys::Signer;
use crate::zones::Zones;
use gslb_model::zone::is_newer;
use gslb_model::{DnsName, Zone};
use gslb_state::State;
use gslb_state::secondary_zones::{SecondaryZone, zone_command};
use std::net::SocketAddr;
use std::sync::Arc;

/// The result of a refresh.
#[derive(Default)]
pub(super) struct Refreshed {
    /// The new version of the zone, if one was transferred.
    pub(super) zone: Option<Zone>,
    /// The reasons why no primary confirmed the serial, or why the highest serial could not be transferred.
    pub(super) failure: Option<String>,
    /// Whether a primary has answered with a serial of the zone.
    pub(super) has_answered: bool,
    /// The queries that are still running, and the serial above which their answers matter.
    pub(super) unanswered: Option<(Survey, u32)>,
}

impl Refreshed {
    pub(super) fn failed(reason: String, has_answered: bool) -> Self {
        Self { failure: Some(reason), has_answered, ..Self::default() }
    }
}

/// The relation of a primary's serial to the cluster's copy of the zone.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Standing {
    /// The serial is newer, or it is equal and the zone needs a full transfer.
    Wanted,
    Current,
    /// The serial is older, but is transferred if no primary has a better one. That applies after `zone retransfer`, and
    /// if the primaries have withdrawn a held version.
    LastResort,
    Behind,
}

/// The serials of the cluster's copy of a zone.
#[derive(Clone, Copy, Default)]
pub(super) struct OwnCopy {
    /// The serial of the held version, or else of the served version. `None` if neither came from a primary.
    pub(super) received: Option<u32>,
    pub(super) served: Option<u32>,
    pub(super) needs_full_transfer: bool,
    pub(super) accepts_older_serial: bool,
}

impl OwnCopy {
    fn new(known: &SecondaryZone) -> Self {
        let is_from_primary = known.transferred_ms > 0 || known.held.is_some();
        let [received, served] =
            [known.last_received().filter(|_| is_from_primary), known.zone.as_ref()]
                .map(|zone| Some(zone?.soa()?.serial));
        Self {
            received,
            served,
            needs_full_transfer: known.needs_full_transfer,
            accepts_older_serial: known.accepts_older_serial(),
        }
    }

    fn standing(self, serial: u32) -> Standing {
        let Some(own) = self.received else { return Standing::Wanted };
        let reaches = |known: u32| serial == known || is_newer(serial, known);
        if serial == own && !self.needs_full_transfer {
            Standing::Current
        } else if reaches(own) {
            Standing::Wanted
        } else if self.accepts_older_serial || self.served.is_some_and(reaches) {
            Standing::LastResort
        } else {
            Standing::Behind
        }
    }
}

/// Queries the primaries of a zone, and transfers the zone unless the served or held version in `state` is current.
pub(super) async fn refresh(
    zones: &Zones,
    state: &State,
    apex: &DnsName,
    hints: Hints,
    tls_settings: &Arc<TlsSettings>,
) -> Refreshed {
    let (Some(primaries), Some(known)) = (state.primaries(apex), state.secondary_zones.get(apex))
    else {
        return Refreshed::default();
    };
    let signer = primaries.key.as_ref().map(|key| Signer::for_key(&zones.context, key));
    let signer = match signer.transpose() {
        Ok(signer) => signer,
        Err(reason) => return Refreshed::failed(reason, false),
    };
    let client = &Arc::new(Client {
        context: Arc::clone(&zones.context),
        sources: Arc::clone(&zones.sources),
        tls_settings: Arc::clone(tls_settings),
        apex: apex.clone(),
        tls: primaries.tls,
        signer,
        may_be_signed: primaries.is_catalog || state.dnssec.contains_key(apex),
    });
    let query = |at: SocketAddr| {
        let client = Arc::clone(client);
        async move { client.serial(at).await }
    };
    let is_unresponsive = |at: SocketAddr| zones.sources.is_unresponsive(at);
    let survey = Survey::start(&primaries.addresses, hints, is_unresponsive, query).await;
    let base = known.last_received().filter(|_| !known.needs_full_transfer);
    let fetch = |at: SocketAddr, standing: Standing| {
        client.fetch_zone(at, base.filter(|_| standing == Standing::Wanted))
    };
    transfer_highest(apex, OwnCopy::new(known), survey, fetch).await
}

/// Transfers the zone from the primary with the highest serial, and tries the next primary if that transfer fails.
pub(super) async fn transfer_highest<F: Future<Output = Result<Zone, String>>>(
    apex: &DnsName,
    own: OwnCopy,
    mut survey: Survey,
    fetch: impl Fn(SocketAddr, Standing) -> F,
) -> Refreshed {
    let is = |standing: Standing| move |serial: u32| own.standing(serial) == standing;
    survey.wait_for(|serial| is(Standing::Wanted)(serial) || is(Standing::Current)(serial)).await;
    let has_answered = !survey.serials.is_empty();
    let preferred = [Standing::Wanted, Standing::Current, Standing::LastResort];
    let best = preferred.into_iter().find_map(|one| Some((one, survey.highest(is(one))?.1)));
    let Some((standing, highest)) = best else {
        return Refreshed::failed(describe_behind(apex, own, survey), has_answered);
    };
    let mut zone = None;
    while standing != Standing::Current
        && zone.is_none()
        && let Some((at, _)) = survey.highest(is(standing))
    {
        match fetch(at, standing).await {
            Ok(fetched)
                if [standing, Standing::Wanted].contains(&own.standing(fetched.serial())) =>
            {
                zone = Some(fetched);
            }
            // A load balancer in front of several servers can send the transfer to a server that is behind.
            Ok(fetched) => {
                let serial = fetched.serial();
                survey.reject(at, format!("it sent serial {serial} instead of a newer one"));
            }
            Err(reason) => survey.reject(at, reason),
        }
        if zone.is_none() {
            survey.wait_for(is(standing)).await;
        }
    }
    let reached = zone.as_ref().map(Zone::serial);
    let is_current = standing == Standing::Current
        || reached.is_some_and(|serial| !is_newer(highest, serial))
        || (reached.is_some() && survey.failures.is_empty());
    let failure = (!is_current).then(|| describe(std::mem::take(&mut survey.failures)));
    let newest = reached.filter(|serial| is_newer(*serial, highest)).unwrap_or(highest);
    let unanswered = (!survey.is_finished()).then_some((survey, newest));
    Refreshed { zone, failure, has_answered, unanswered }
}

/// Describes a finished survey in which every primary has failed or is behind.
fn describe_behind(apex: &DnsName, own: OwnCopy, survey: Survey) -> String {
    let (serials, mut failures) = (survey.serials, survey.failures);
    if serials.is_empty() {
        return describe(failures);
    }
    let which = if failures.is_empty() { "every primary" } else { "every primary that answers" };
    let own = own.received.unwrap_or_default();
    let older = |(at, serial)| (at, format!("its serial {serial} is older than {own}"));
    failures.extend(serials.into_iter().map(older));
    // The advice comes first, because a long text is truncated.
    let command = zone_command("retransfer", apex, "");
    format!("{which} is behind (raise the serial, or run {command}): {}", describe(failures))
}

fn describe(mut failures: Vec<(SocketAddr, String)>) -> String {
    failures.sort();
    let texts: Vec<String> =
        failures.iter().map(|(at, reason)| format!("{at}: {reason}")).collect();
    texts.join("; ")
}
