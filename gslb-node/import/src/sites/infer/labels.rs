//! Puts the servers with the same label into one cluster.

use super::cdn;
use super::clusters::Clusters;
use super::survey::{Server, Source, Survey, network};
use super::words::{Token, TokenKind};
use crate::sites::map::{Evidence, EvidenceKind};
use geo::Prefix;
use gslb_model::Target;
use std::collections::{BTreeMap, BTreeSet, HashMap};

/// The site of the servers that the source lists in several sites.
pub(super) const SHARED_SITE: &str = "shared";

/// Returns the tokens with the most votes from the most reliable source.
fn favourites<'s>(server: &'s Server<'_>) -> Option<(Source, Vec<&'s Token>)> {
    let (source, _) = server.votes.keys().next_back()?;
    let votes = || server.votes.iter().filter(|((from, _), _)| from == source).map(|vote| vote.1);
    let most = votes().map(|(_, count)| *count).max()?;
    Some((*source, votes().filter(|(_, count)| *count == most).map(|(token, _)| token).collect()))
}

/// A server's site according to its labels.
struct Verdict {
    token: Token,
    is_shared: bool,
    evidence: Evidence,
}

impl Verdict {
    fn new(token: Token, kind: EvidenceKind) -> Self {
        Self { evidence: Evidence::new(kind, &token.text), token, is_shared: false }
    }

    fn shared(site: &str, kind: EvidenceKind) -> Self {
        Self { token: Token::declared(site), is_shared: true, evidence: Evidence::new(kind, "") }
    }
}

/// Decides the site of a server from its labels. `nearby` holds the keys of the undisputed labels in each network.
fn verdict(server: &Server<'_>, nearby: &BTreeSet<(Prefix, &str)>) -> Option<Verdict> {
    let (source, mut tokens) = favourites(server).unwrap_or((Source::StaticName, Vec::new()));
    let is_declared = source == Source::Declared && server.strong_labels().len() == 1;
    if let Some(provider) = cdn::provider_of(&server.target).filter(|_| !is_declared) {
        return Some(Verdict::shared(provider, EvidenceKind::Cdn));
    }
    match &server.target {
        Target::Alias(host) if server.is_called_shared && source <= Source::FreeLabel => {
            return Some(Verdict::shared(&host.to_string(), EvidenceKind::Cdn));
        }
        Target::Address(_) if server.is_called_shared && source <= Source::FreeLabel => {
            return Some(Verdict::shared(SHARED_SITE, EvidenceKind::SeveralSites));
        }
        _ => {}
    }
    let is_disputed = tokens.len() > 1;
    if is_disputed {
        let own = network(&server.target);
        tokens.retain(|token| own.is_some_and(|own| nearby.contains(&(own, &token.key))));
    }
    if let [token] = tokens.as_slice() {
        return Some(Verdict::new((*token).clone(), source.evidence()));
    }
    // Two free labels for a single server often name its clients.
    let is_shared = is_disputed && (source >= Source::CloudLabel || server.has_several_companies);
    is_shared.then(|| Verdict::shared(SHARED_SITE, EvidenceKind::SeveralSites))
}

pub(super) fn join_by_label(survey: &Survey<'_>, clusters: &mut Clusters) {
    let mut nearby = BTreeSet::new();
    for server in &survey.servers {
        if let (Some(own), Some((_, tokens))) = (network(&server.target), favourites(server))
            && let [token] = tokens.as_slice()
        {
            nearby.insert((own, token.key.as_str()));
        }
    }
    let mut firsts: HashMap<(String, bool), usize> = HashMap::new();
    for (number, server) in survey.servers.iter().enumerate() {
        let Some(Verdict { token, is_shared, evidence }) = verdict(server, &nearby) else {
            continue;
        };
        let first = *firsts.entry((token.key.clone(), token.is_strong())).or_insert(number);
        clusters.join(first, number);
        clusters.update(first, |cluster| {
            cluster.is_shared |= is_shared;
            cluster.token.get_or_insert(token);
            cluster.evidence.insert(evidence);
        });
    }
}

impl Server<'_> {
    /// Returns the names of the data centres and cloud regions in which the source lists the server.
    pub(super) fn strong_labels(&self) -> Vec<&str> {
        let votes = self.votes.iter().filter(|((source, _), (token, _))| {
            *source >= Source::CloudLabel && token.kind != TokenKind::Place
        });
        let by_key: BTreeMap<&str, &str> =
            votes.map(|(_, (token, _))| (token.key.as_str(), token.text.as_str())).collect();
        by_key.into_values().collect()
    }
}
