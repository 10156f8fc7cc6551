//! The list of all certificates and tokens that a person must renew.

use super::used::UsedCredentials;
use crate::context::Context;
use crate::context::reports::reachable_reports;
use crate::telemetry::Exposition;
use gslb_api::shell::add_token;
use gslb_api::{CertificateReport, Expiry, ExpiryKind, NodeStatus};
use gslb_clock as clock;
use gslb_identity::{USER_LIFETIME, Validity};
use gslb_state::{Command, Credential, Credentials, NoteCredentials, State};
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

const POLL_INTERVAL: Duration = Duration::from_secs(2);
/// The interval at which the use of credentials is committed, unless it changes an announcement.
const COMMIT_INTERVAL: Duration = Duration::from_secs(600);

pub(crate) struct Expiries {
    context: Arc<Context>,
    pub(crate) used: UsedCredentials,
}

/// Returns the name and the certificates of each reachable node.
pub(crate) fn certificate_reports(
    nodes: &[NodeStatus],
) -> impl Iterator<Item = (&str, &CertificateReport)> {
    reachable_reports(nodes).map(|report| (report.name.as_str(), &report.certificate))
}

impl Expiries {
    pub(crate) fn new(context: Arc<Context>) -> Self {
        Self { context, used: UsedCredentials::default() }
    }

    /// Lists the expiries of the replicated state and of `nodes`, earliest first.
    pub(crate) fn list<'n>(
        &self,
        nodes: impl IntoIterator<Item = (&'n str, &'n CertificateReport)>,
    ) -> Vec<Expiry> {
        let state = self.context.cluster.state();
        let mut list = self.credentials(&state, &self.used.uncommitted(&state));
        list.add_nodes(&self.context.identity.cluster, &state, &Vec::from_iter(nodes));
        list.add_trusted_cas(&state);
        list.entries.sort_by_key(|it| it.left_s);
        list.entries
    }

    fn credentials(&self, state: &State, used: &Credentials) -> List {
        let cluster = &self.context.cluster;
        let [now_s, cluster_s] =
            [cluster.voters_ms(), cluster.time_ms()].map(|ms| (ms / 1_000).cast_signed());
        let mut list = List { now_s, cluster_s, entries: Vec::new() };
        list.add_credentials(state, used);
        list
    }

    /// Commits the credentials that callers have used on this node, until the node stops.
    pub(crate) async fn record_use(self: Arc<Self>) {
        let (mut ticks, mut idle_at) = (clock::ticks(POLL_INTERVAL), clock::now());
        loop {
            ticks.tick().await;
            let state = self.context.cluster.state();
            let used = self.used.uncommitted(&state);
            let due = |used| {
                let all = self.credentials(&state, used).entries.into_iter();
                Vec::from_iter(all.filter(Expiry::is_due).map(|it| (it.name, it.ends_s)))
            };
            if used.is_empty() || self.context.cluster.status().leader.is_none() {
                idle_at = clock::now();
            } else if clock::now() - idle_at > COMMIT_INTERVAL
                || due(&used) != due(&state.credentials)
            {
                self.context
                    .propose_automatic(Command::NoteCredentials(NoteCredentials { used }))
                    .await;
            }
        }
    }

    pub(crate) fn write_metrics(
        &self,
        own: &CertificateReport,
        out: &mut Exposition<'_>,
    ) -> fmt::Result {
        let all = self.list([(self.context.identity.name.as_str(), own)]).into_iter();
        let all = all
            .map(|it| (vec![("kind", it.kind.to_string()), ("name", it.name)], it.left_s as f64));
        out.gauges(
            "expiry_left_seconds",
            "Time until a certificate or token expires that a person must renew",
            all,
        )
    }
}

struct List {
    /// The voters' time, by which certificates expire.
    now_s: i64,
    /// Cluster time, by which tokens expire.
    cluster_s: i64,
    entries: Vec<Expiry>,
}

impl List {
    /// Adds an entry, unless its expiry time is unknown, which a report gives as 0.
    fn add(&mut self, kind: ExpiryKind, name: &str, ends_s: impl Into<Option<i64>>, renew: &str) {
        let Some(ends_s) = ends_s.into().filter(|ends_s| *ends_s != 0) else { return };
        let left_s = ends_s.saturating_sub(if kind == ExpiryKind::Token {
            self.cluster_s
        } else {
            self.now_s
        });
        self.entries.push(Expiry {
            kind,
            name: name.to_owned(),
            ends_s,
            left_s,
            renew: renew.to_owned(),
        });
    }

    /// Adds the CA, the issuer and the certificates of the nodes. Omits the nodes that expire with the CA.
    fn add_nodes(&mut self, cluster: &str, state: &State, nodes: &[(&str, &CertificateReport)]) {
        let cas = nodes.iter().map(|(name, it)| (it.authority_ends_s, *name));
        let (ca_ends_s, node) = cas.filter(|(ends_s, _)| *ends_s != 0).min().unwrap_or_default();
        self.add(
            ExpiryKind::Ca,
            node,
            ca_ends_s,
            "rotate it before you renew other certificates; see gslbctl cluster rotate-ca --help",
        );
        let issuer_ends_s = state.joining.issuer.as_ref().map(|it| it.ends_s.cast_signed());
        self.add(
            ExpiryKind::Issuer,
            cluster,
            issuer_ends_s,
            "create a new one with gslbctl cluster issuer",
        );
        for (name, it) in nodes {
            let needs_person = !it.renews || it.ends_s - self.now_s < ExpiryKind::Node.notice_s();
            let renew = format!(
                "create a new node.pem and node.key (gslbctl node renew {name} --out {name}-new) and copy them to its \
                 identity directory; no restart is needed"
            );
            self.add(
                ExpiryKind::Node,
                name,
                (needs_person && it.ends_s != ca_ends_s).then_some(it.ends_s),
                &renew,
            );
            let replace = |table| format!("replace the files of [{table}]; no restart is needed");
            self.add(
                ExpiryKind::Dns,
                name,
                it.dns.as_ref().map(|dns| dns.ends_s),
                &replace("dns.tls"),
            );
            self.add(ExpiryKind::Probe, name, it.probe_ends_s, &replace("probes"));
            let renew = "replace the ca_file of [outbound], and run systemctl restart gslb-node";
            self.add(ExpiryKind::TrustedCa, &format!("node {name}"), it.outbound_ca_ends_s, renew);
        }
    }

    fn add_credentials(&mut self, state: &State, used: &Credentials) {
        let (access, mut all) = (&state.access, state.credentials_with(used));
        // An unused certificate is assumed to date from the last change of its user.
        for (name, user) in access.users.iter().filter(|(_, user)| user.grant.is_some()) {
            all.entry(Credential::Certificate(name.clone()))
                .or_insert(user.at_ms / 1_000 + USER_LIFETIME.as_secs());
        }
        for (credential, ends_s) in all {
            let ends_s = ends_s.cast_signed();
            match credential {
                // Omit a certificate that expired over a month ago, because its user has probably left.
                Credential::Certificate(_) if self.now_s - ends_s > ExpiryKind::User.notice_s() => {
                }
                Credential::Certificate(name) => {
                    let command = if access.users.contains_key(&name) {
                        "user renew"
                    } else {
                        "cluster add-admin"
                    };
                    self.add(
                        ExpiryKind::User,
                        &name,
                        ends_s,
                        &format!("gslbctl {command} {name} --out {name}-new"),
                    );
                }
                Credential::Token(name) => {
                    let Some(token) = access.tokens.get(&name) else { continue };
                    let days = (ends_s - (token.at_ms / 1_000).cast_signed()) / 86_400;
                    let add = add_token(&format!("{name:.59}-new"), &(&token.grant).into());
                    self.add(
                        ExpiryKind::Token,
                        &name,
                        ends_s,
                        &format!("create a replacement before you remove it: {add} --for {days}d"),
                    );
                }
            }
        }
    }

    /// Adds the CAs that the operators have supplied. A CA that several objects share is listed for the first one.
    fn add_trusted_cas(&mut self, state: &State) {
        let mut owners = BTreeMap::new();
        let in_file = "replace it in the traffic file, and run gslbctl apply";
        let monitors = state.config.monitors.values().filter_map(|it| {
            Some((it.check.tls()?.ca.as_ref()?, format!("monitor {}", it.id), in_file))
        });
        let zones = state.config.zones.values().filter_map(|it| {
            Some((
                it.primaries.as_ref()?.tls.as_ref()?.ca.as_ref()?,
                format!("zone {}", it.name),
                in_file,
            ))
        });
        let providers = state.providers.iter().filter_map(|(name, it)| {
            Some((
                it.ca.as_ref()?,
                format!("provider {name}"),
                "repeat gslbctl sso add with the new CA",
            ))
        });
        for (pem, owner, renew) in monitors.chain(zones).chain(providers) {
            owners.entry(pem).or_insert((owner, renew));
        }
        for (pem, (owner, renew)) in owners {
            let ends_s = Validity::from_pem(pem.as_bytes()).map(|it| it.authority_ends_s);
            self.add(ExpiryKind::TrustedCa, &owner, ends_s, renew);
        }
    }
}
