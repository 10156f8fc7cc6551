//! Counts and logs the updates, transfers and signed requests that this node refuses.
//!
//! Anyone can send such requests, so the log is limited separately for each kind of request and each cause. A flood of
//! unsigned updates therefore does not hide a secondary with a wrong key.

use super::Zones;
use crate::telemetry::Labels;
use gslb_data_path::wire::code::{rcode, rtype};
use gslb_data_path::wire::header::{self, Header};
use gslb_data_path::wire::records::Reader;
use gslb_data_path::wire::tsig::Tsig;
use gslb_model::DnsName;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;
use tokio::time::Instant;

/// Maximum number of log lines per [`LOG_WINDOW`], for each kind of request and each cause.
const LINES_MAX: u32 = 10;
const LOG_WINDOW: Duration = Duration::from_secs(60);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum RequestKind {
    Update,
    Transfer,
    Notify,
    /// A signed query, such as the SOA query with which a secondary starts a refresh.
    Query,
}

impl RequestKind {
    /// Classifies a request by its opcode and query type.
    pub(super) fn of(message: &[u8]) -> Self {
        let qtype = || Some(Reader::new(message)?.question()?.rtype);
        match Header::read(message).map(|parsed| parsed.flags & header::OPCODE) {
            Some(header::UPDATE) => Self::Update,
            Some(header::NOTIFY) => Self::Notify,
            _ if matches!(qtype(), Some(rtype::AXFR | rtype::IXFR)) => Self::Transfer,
            _ => Self::Query,
        }
    }

    /// Returns the value of the metric label, and the name in the log.
    fn names(self) -> (&'static str, &'static str) {
        match self {
            Self::Update => ("update", "DNS update"),
            Self::Transfer => ("transfer", "zone transfer"),
            Self::Notify => ("notify", "NOTIFY"),
            Self::Query => ("query", "query"),
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Cause {
    Unsigned,
    BadKey,
    BadSignature,
    BadTime,
    Malformed,
    NoZone,
    NotAllowed,
    NeedsTcp,
    NeedsTls,
    Prerequisite,
    Failed,
    Overload,
    Upstream,
}

impl Cause {
    const ALL: [Self; 13] = [
        Self::Unsigned,
        Self::BadKey,
        Self::BadSignature,
        Self::BadTime,
        Self::Malformed,
        Self::NoZone,
        Self::NotAllowed,
        Self::NeedsTcp,
        Self::NeedsTls,
        Self::Prerequisite,
        Self::Failed,
        Self::Overload,
        Self::Upstream,
    ];

    /// Returns the cause for the RCODE of a response to an authenticated request.
    pub(super) fn from_rcode(code: u16) -> Self {
        match code {
            rcode::NOTAUTH | rcode::NOTZONE => Self::NoZone,
            rcode::REFUSED => Self::NotAllowed,
            rcode::NXDOMAIN | rcode::YXDOMAIN | rcode::NXRRSET | rcode::YXRRSET => {
                Self::Prerequisite
            }
            rcode::SERVFAIL => Self::Failed,
            _ => Self::Malformed,
        }
    }

    /// Returns whether the TSIG verification failed.
    pub(super) fn is_key_error(self) -> bool {
        matches!(self, Self::BadKey | Self::BadSignature | Self::BadTime)
    }

    fn label(self) -> &'static str {
        self.texts().0
    }

    pub(super) fn description(self) -> &'static str {
        self.texts().1
    }

    fn texts(self) -> (&'static str, &'static str) {
        match self {
            Self::Unsigned => ("unsigned", "an update needs the signature of a key (TSIG)"),
            Self::BadKey => ("bad_key", "the key is unknown, or has another algorithm (BADKEY)"),
            Self::BadSignature => ("bad_signature", "the key has another secret (BADSIG)"),
            Self::BadTime => ("bad_time", "the clocks differ too much (BADTIME)"),
            Self::Malformed => ("malformed", "the message or its signature is malformed"),
            Self::NoZone => ("no_zone", "there is no such zone"),
            Self::NotAllowed => ("not_allowed", "the key or the address is not allowed"),
            Self::NeedsTcp => ("needs_tcp", "AXFR needs TCP"),
            Self::NeedsTls => ("needs_tls", "the transfer needs TLS 1.3 with ALPN \"dot\""),
            Self::Prerequisite => ("prerequisite", "a prerequisite is not met"),
            Self::Failed => ("failed", "the node cannot complete the request"),
            Self::Overload => ("overload", "too many requests over UDP are waiting"),
            Self::Upstream => ("upstream", "the upstream node refused the update"),
        }
    }
}

/// A request that this node may refuse.
#[derive(Clone, Copy)]
pub(crate) struct Incoming<'a> {
    pub(crate) kind: RequestKind,
    pub(crate) message: &'a [u8],
    pub(crate) source: IpAddr,
}

#[derive(Default)]
struct Tally {
    total: u64,
    window_start: Option<Instant>,
    lines_in_window: u32,
    /// Number of refusals since the last log line.
    suppressed: u64,
}

#[derive(Default)]
pub(super) struct Refusals(BTreeMap<(RequestKind, Cause), Tally>);

impl Refusals {
    /// Counts a refusal. Returns the number of suppressed lines before it, or `None` if it must not be logged.
    fn count(&mut self, kind: RequestKind, cause: Cause, now: Instant) -> Option<u64> {
        let tally = self.0.entry((kind, cause)).or_default();
        tally.total += 1;
        if tally.window_start.is_none_or(|start| now.duration_since(start) >= LOG_WINDOW) {
            (tally.window_start, tally.lines_in_window) = (Some(now), 0);
        }
        if tally.lines_in_window >= LINES_MAX {
            tally.suppressed += 1;
            return None;
        }
        tally.lines_in_window += 1;
        Some(std::mem::take(&mut tally.suppressed))
    }

    /// Returns the counters. Those of updates and transfers start at 0, so that `increase` includes the first refusal.
    pub(super) fn samples(&self) -> Vec<(Labels, u64)> {
        let mut totals = BTreeMap::new();
        for kind in [RequestKind::Update, RequestKind::Transfer] {
            totals.extend(Cause::ALL.map(|cause| ((kind, cause), 0)));
        }
        totals.extend(self.0.iter().map(|(key, tally)| (*key, tally.total)));
        let sample = |((kind, cause), total): ((RequestKind, Cause), u64)| {
            let request = kind.names().0.to_owned();
            (vec![("request", request), ("cause", cause.label().to_owned())], total)
        };
        totals.into_iter().map(sample).collect()
    }
}

impl Zones {
    /// Records a refused request, with the description of `cause` as the reason.
    pub(super) fn note_refusal(&self, request: Incoming<'_>, cause: Cause) {
        self.note_refusal_with(request, cause, cause.description());
    }

    /// Counts a refused request, and logs it within the rate limit.
    pub(super) fn note_refusal_with(&self, request: Incoming<'_>, cause: Cause, reason: &str) {
        let Incoming { kind, message, source } = request;
        let key = Tsig::find(message).and_then(|tsig| DnsName::from_wire(&tsig.key).ok());
        if matches!(kind, RequestKind::Transfer | RequestKind::Query) {
            let state = self.context.cluster.state();
            let mut requests = self.secondary_requests.lock();
            requests.note_refused(&state.secondaries, key.as_ref(), source, cause, Instant::now());
        }
        let Some(suppressed) = self.refusals.lock().count(kind, cause, Instant::now()) else {
            return;
        };
        // The sender chooses both names. Their presentation format escapes all bytes except printable ASCII.
        let question = Reader::new(message).and_then(|mut reader| reader.question());
        tracing::info!(
            zone = question.map(|question| tracing::field::display(question.name)),
            key = key.map(tracing::field::display),
            %source,
            cause = cause.label(),
            reason,
            suppressed = (suppressed > 0).then_some(suppressed),
            "{} refused",
            kind.names().1
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use gslb_data_path::wire::records::request;

    #[test]
    fn log_is_limited_for_each_cause_and_every_refusal_is_counted() {
        let (mut refusals, start) = (Refusals::default(), Instant::now());
        let mut count = |cause, now| refusals.count(RequestKind::Update, cause, now);
        for _ in 0..LINES_MAX {
            assert_eq!(count(Cause::Unsigned, start), Some(0));
        }
        assert_eq!(count(Cause::Unsigned, start), None);
        assert_eq!(count(Cause::BadKey, start), Some(0));
        assert_eq!(count(Cause::Unsigned, start + LOG_WINDOW / 2), None);
        assert_eq!(count(Cause::Unsigned, start + LOG_WINDOW), Some(2));
        assert_eq!(count(Cause::Unsigned, start + LOG_WINDOW), Some(0));
        let totals = refusals.samples().into_iter().map(|(_, total)| total);
        assert_eq!(totals.filter(|total| *total > 0).collect::<Vec<_>>(), [14, 1]);
    }

    #[test]
    fn requests_are_classified_by_opcode_and_type() {
        let zone = "a.example.".parse().unwrap();
        for (flags, qtype, kind) in [
            (header::UPDATE, rtype::SOA, RequestKind::Update),
            (header::NOTIFY, rtype::SOA, RequestKind::Notify),
            (0, rtype::IXFR, RequestKind::Transfer),
            (0, rtype::SOA, RequestKind::Query),
        ] {
            assert_eq!(RequestKind::of(&request(0, flags, &zone, qtype)), kind);
        }
    }
}
