//! Counts the votes of labels and host names for the site of each server.

use super::survey::{Groups, Source, Survey, is_one_network};
use super::words::{Token, TokenKind, distinctive_part, find_token, host_words, words};
use crate::Draft;
use crate::draft::{Filter, GeoRule, Label, Steered};
use geo::Selector;
use gslb_model::Target;
use std::collections::{BTreeMap, BTreeSet};

/// The votes of a label for a server, if the label's group is within one network. A group that spans several networks
/// may include another site as a backup, so its label has one vote.
const VOTES_IN_ONE_NETWORK: usize = 4;

fn votes<'t>(targets: impl Iterator<Item = &'t Target>) -> usize {
    if is_one_network(targets) { VOTES_IN_ONE_NETWORK } else { 1 }
}

/// Returns a test for whether a group serves selected clients, in contrast to the default group of its name.
fn client_groups(steered: &Steered) -> impl Fn(&str) -> bool {
    let has_rules =
        steered.filters.iter().any(|own| own.depends_on_client() && !own.needs_locations());
    let rules = steered.filters.iter().flat_map(|filter| match filter {
        Filter::Geo(rules) => rules.as_slice(),
        _ => &[],
    });
    let defaults =
        rules.filter(|rule| rule.location == Selector::Anywhere).flat_map(GeoRule::positions);
    let defaults: BTreeSet<&str> =
        defaults.filter(|(_, at)| *at == 0).map(|(group, _)| group).collect();
    move |group| has_rules && !defaults.contains(group)
}

impl Survey<'_> {
    /// Records the sites and the locations that the source declares for the servers of a name.
    pub(super) fn add_declared_sites(&mut self, steered: &Steered, draft: &Draft) {
        let is_by_distance = steered.filters.iter().any(Filter::needs_locations);
        let mut sites = Groups::new();
        for endpoint in steered.all_endpoints() {
            sites.entry(endpoint.label.site()).or_default().push(endpoint);
        }
        for (site, endpoints) in sites {
            let token = site.map(Token::declared);
            let votes =
                site.map_or(1, |_| votes(endpoints.iter().map(|endpoint| &endpoint.target)));
            for endpoint in endpoints {
                let number = self.number_of(&endpoint.target);
                if let Some(token) = &token {
                    let is_cloud = token.kind == TokenKind::CloudRegion;
                    let source = if is_cloud { Source::CloudLabel } else { Source::Declared };
                    self.vote(number, source, token.clone(), votes);
                }
                let place = draft.registered_site(&endpoint.region);
                if let Some(server) = self.servers.get_mut(number)
                    && place.location.is_some()
                    && (is_by_distance || site.is_some())
                {
                    server.locations.push((place, votes));
                }
            }
        }
    }

    /// Records the sites that the free labels and the host names of a name mention.
    pub(super) fn add_mentions(&mut self, steered: &Steered, groups: &Groups<'_>) {
        let mut texts = Vec::new();
        let is_for_some_clients = client_groups(steered);
        for endpoints in groups.values() {
            let votes = votes(endpoints.iter().map(|endpoint| &endpoint.target));
            for endpoint in endpoints {
                let number = self.number_of(&endpoint.target);
                if let Label::Free(text) = &endpoint.label {
                    let is_loose =
                        votes < VOTES_IN_ONE_NETWORK || is_for_some_clients(&endpoint.region);
                    let source = if is_loose { Source::LooseLabel } else { Source::FreeLabel };
                    texts.push((number, source, words(text), votes));
                }
                if let Target::Alias(host) = &endpoint.target {
                    texts.push((number, Source::HostName, host_words(host), 1));
                }
            }
        }
        let (own_words, mut unknown) = (words(&steered.name.to_string()), Vec::new());
        for (number, source, mut words, votes) in texts {
            if let Some(server) = self.servers.get_mut(number) {
                let is_host = matches!(server.target, Target::Alias(_));
                let is_hint = |word: &String| word == "anycast" || (is_host && word == "cdn");
                server.is_called_shared |=
                    words.iter().any(|word| is_hint(word) && !own_words.contains(word));
            }
            // A word that the steered name has too, such as `phoenix`, names the service rather than a city.
            let is_site = |token: &Token| token.is_strong() || !own_words.contains(&token.text);
            if let Some(token) = find_token(&words, &self.declared).filter(is_site) {
                let is_cloud = source == Source::HostName && token.kind == TokenKind::CloudRegion;
                let source = if is_cloud { Source::CloudHostName } else { source };
                self.vote(number, source, token, votes);
            } else {
                words.retain(|word| !own_words.contains(word));
                unknown.push((number, source.max(Source::FreeLabel), words));
            }
        }
        self.add_words(steered, &unknown);
    }

    /// Records the distinctive parts of the labels and host names of one steered name.
    fn add_words(&mut self, steered: &Steered, texts: &[(usize, Source, Vec<String>)]) {
        for source in [Source::FreeLabel, Source::HostName] {
            let texts = || texts.iter().filter(move |text| text.1 == source);
            let named =
                texts().filter(|text| distinctive_part(&text.2, &BTreeSet::new()).is_some());
            let sets = named.map(|text| text.2.iter().collect::<BTreeSet<_>>());
            let common = sets.reduce(|all, more| &all & &more).unwrap_or_default();
            let mut parts: BTreeMap<usize, BTreeSet<String>> = BTreeMap::new();
            for (number, _, words) in texts() {
                parts.entry(*number).or_default().extend(distinctive_part(words, &common));
            }
            if parts.values().flatten().collect::<BTreeSet<_>>().len() > 1 {
                self.divide_network(steered);
            }
            // A server with two labels in one name would link the servers of both labels.
            for (number, parts) in parts.into_iter().filter(|(_, parts)| parts.len() == 1) {
                let Some(server) = self.servers.get_mut(number) else { continue };
                server.words.extend(parts.into_iter().map(|part| (part, source.evidence())));
            }
        }
    }

    pub(super) fn vote(&mut self, number: usize, source: Source, token: Token, votes: usize) {
        if let Some(server) = self.servers.get_mut(number) {
            // The survey reads one steered name at a time, so the vote is that of the server's last name.
            let name = server.names.last().copied().filter(|_| source != Source::StaticName);
            server.labelled_by.entry(token.key.clone()).or_default().extend(name);
            server.votes.entry((source, token.key.clone())).or_insert((token, 0)).1 += votes;
        }
    }
}
