//! Puts the servers with the same label into one cluster.

use super::cdn;
use super::clusters::Clusters;
use super::rivals::{self, Claim};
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
    let all = server.specific_votes();
    let source = all.last()?.source;
    let votes = || all.iter().filter(|vote| vote.source == source);
    let most = votes().map(|vote| vote.count).max()?;
    Some((source, votes().filter(|vote| vote.count == most).map(|vote| vote.token).collect()))
}

struct Vote<'s> {
    source: Source,
    token: &'s Token,
    count: usize,
}

/// A server's site according to its labels.
struct Verdict {
    token: Token,
    /// The source of the label, or `None` if the server is in no single site.
    source: Option<Source>,
    evidence: Evidence,
}

impl Verdict {
    fn new(token: Token, source: Source) -> Self {
        Self {
            evidence: Evidence::new(source.evidence(), &token.text),
            token,
            source: Some(source),
        }
    }

    fn shared(site: &str, kind: EvidenceKind) -> Self {
        Self { token: Token::declared(site), source: None, evidence: Evidence::new(kind, "") }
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
        return Some(Verdict::new((*token).clone(), source));
    }
    // Two free labels for a single server often name its clients.
    let is_shared = is_disputed && (source >= Source::CloudLabel || server.has_several_companies);
    is_shared.then(|| Verdict::shared(SHARED_SITE, EvidenceKind::SeveralSites))
}

/// Returns a note for each server whose label was replaced by a guess.
pub(super) fn join_by_label(
    survey: &Survey<'_>,
    clusters: &mut Clusters,
) -> BTreeMap<usize, String> {
    let mut nearby = BTreeSet::new();
    for server in &survey.servers {
        if let (Some(own), Some((_, tokens))) = (network(&server.target), favourites(server))
            && let [token] = tokens.as_slice()
        {
            nearby.insert((own, token.key.as_str()));
        }
    }
    let mut firsts: HashMap<(String, bool), usize> = HashMap::new();
    let verdicts =
        survey.servers.iter().enumerate().filter_map(|(n, own)| Some((n, verdict(own, &nearby)?)));
    let verdicts: BTreeMap<usize, Verdict> = verdicts.collect();
    let claims =
        verdicts.iter().filter_map(|(n, own)| Some((*n, Claim::new(&own.token, own.source?))));
    let settled = rivals::settle(survey, claims.collect());
    for (&number, verdict) in &verdicts {
        let token = settled.claims.get(&number).map_or(&verdict.token, |own| own.token).clone();
        let (is_shared, evidence) = (verdict.source.is_none(), verdict.evidence.clone());
        let first = *firsts.entry((token.key.clone(), token.is_strong())).or_insert(number);
        clusters.join(first, number);
        clusters.update(first, |cluster| {
            cluster.is_shared |= is_shared;
            cluster.token.get_or_insert(token);
            cluster.evidence.insert(evidence);
        });
    }
    settled.doubts
}

impl Server<'_> {
    /// Returns the votes, least reliable source first. Synonyms count as one label, and a declared site replaces a
    /// territory.
    fn specific_votes(&self) -> Vec<Vote<'_>> {
        let mut votes: Vec<Vote<'_>> = Vec::new();
        for (&(source, _), (token, count)) in &self.votes {
            match votes
                .iter_mut()
                .find(|own| own.source == source && own.token.is_synonym_of(token))
            {
                Some(same) => same.count += count,
                None => votes.push(Vote { source, token, count: *count }),
            }
        }
        let is_site = |own: &Vote<'_>| {
            matches!(own.source, Source::Declared | Source::CloudLabel) && !own.token.is_territory()
        };
        if votes.len() > 1 && votes.iter().any(is_site) {
            votes.retain(|own| !own.token.is_territory());
        }
        votes
    }

    /// Returns whether the most reliable source lists the server in several sites.
    pub(super) fn is_disputed(&self) -> bool {
        matches!(self.specific_votes().as_slice(), [.., a, b] if a.source == b.source)
    }

    /// Returns the names of the data centres and cloud regions in which the source lists the server.
    pub(super) fn strong_labels(&self) -> Vec<&str> {
        let votes = self.specific_votes().into_iter();
        let votes = votes
            .filter(|own| own.source >= Source::CloudLabel && own.token.kind != TokenKind::Place);
        let by_key: BTreeMap<&str, &str> =
            votes.map(|own| (own.token.key.as_str(), own.token.text.as_str())).collect();
        by_key.into_values().collect()
    }
}
