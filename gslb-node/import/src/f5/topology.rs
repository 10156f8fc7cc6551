//! Evaluates BIG-IP topology records. Each pool or member gets the score of the first record that matches both the
//! client and that pool or member. The highest score wins.

use super::gtm::{Declared, Gtm, short_name};
use super::rankings::UNSCORED;
use super::scores::{Score, Scores, ScoresId, Side};
use crate::Draft;
use crate::clients::Clients;
use crate::ranks::Ranks;
use crate::subdivisions::state;
use geo::{Country, Selector};
use std::collections::{BTreeSet, HashMap, HashSet};
use std::net::IpAddr;
use std::rc::Rc;

/// Maximum nesting depth of topology regions. Deeper nesting is treated as a loop.
const NESTING_MAX: usize = 8;
/// Maximum number of nested regions with exceptions (`not` entries) in one topology region. A nested region counts once
/// for each time it is evaluated.
const PARTS_MAX: usize = 100;

/// A pool or pool member that a topology record can score.
#[derive(Clone, Copy, Default)]
pub(super) struct Candidate<'g> {
    pub(super) pool: Option<&'g str>,
    pub(super) datacenter: Option<&'g str>,
    pub(super) address: Option<IpAddr>,
}

#[derive(Clone, PartialEq, Eq, Hash)]
enum Term<'g> {
    Clients(Clients),
    Pool(&'g str),
    Datacenter(&'g str),
}

/// The client side or the server side of a topology record, with its regions resolved.
#[derive(Default)]
struct Set<'g> {
    terms: HashSet<Term<'g>>,
    /// Nested regions that have exceptions of their own.
    nested: Vec<Rc<Self>>,
    /// Entries listed with `not`. A set that has only exceptions matches everything else.
    except: Vec<Rc<Self>>,
}

impl<'g> Set<'g> {
    /// Returns whether the set matches a client, pool or pool member. `terms` lists everything that describes it, such
    /// as its locations, networks, pool and data centre.
    fn matches(&self, terms: &[Term<'g>]) -> bool {
        let is_rest = self.terms.is_empty() && self.nested.is_empty() && !self.except.is_empty();
        let is_listed = terms.iter().any(|term| self.terms.contains(term))
            || self.nested.iter().any(|set| set.matches(terms));
        (is_listed || is_rest) && !self.except.iter().any(|set| set.matches(terms))
    }

    fn is_plain(&self) -> bool {
        self.nested.is_empty() && self.except.is_empty()
    }

    fn parts(&self) -> usize {
        1 + self.nested.iter().chain(&self.except).map(|set| set.parts()).sum::<usize>()
    }

    fn add_clients(&self, all: &mut BTreeSet<Clients>) {
        for term in &self.terms {
            if let Term::Clients(clients) = term {
                all.insert(clients.clone());
            }
        }
        self.nested.iter().chain(&self.except).for_each(|set| set.add_clients(all));
    }
}

/// A lookup table for the topology records that match one pool or member. It maps a client group to the position and
/// score of its record. The table avoids a linear scan, because there may be thousands of records with one subnet each.
#[derive(Default)]
struct Index<'s, 'g> {
    by_term: HashMap<&'s Term<'g>, (usize, u32)>,
    with_exceptions: Vec<(&'s Set<'g>, (usize, u32))>,
}

impl<'s, 'g> Index<'s, 'g> {
    fn new(scores: &[Score], sets: &'s [Rc<Set<'g>>]) -> Self {
        let mut index = Self::default();
        for (position, (set, score)) in scores.iter().enumerate() {
            let Some(set) = sets.get(*set) else { continue };
            if !set.is_plain() {
                index.with_exceptions.push((set, (position, *score)));
                continue;
            }
            for term in &set.terms {
                index.by_term.entry(term).or_insert((position, *score));
            }
        }
        index
    }

    /// Returns the score of the first record that matches the client `terms`, or 0 if no record matches.
    fn score(&self, terms: &[Term<'g>]) -> u32 {
        let listed = terms.iter().filter_map(|term| self.by_term.get(term));
        let other = self.with_exceptions.iter().find(|(set, _)| set.matches(terms));
        listed.chain(other.map(|(_, record)| record)).min().map_or(0, |(_, score)| *score)
    }
}

#[derive(Default)]
pub(super) struct Topology<'g> {
    clients: Vec<Rc<Set<'g>>>,
    scores: Scores,
    /// The indexes of the distinct `server:` sides, keyed by each item (such as a pool or data centre) of the side.
    /// Sides with exceptions (`not` entries) are stored in `others` instead.
    by_term: HashMap<Term<'g>, Vec<usize>>,
    others: Vec<(usize, Rc<Set<'g>>)>,
}

impl<'g> Topology<'g> {
    pub(super) fn new(gtm: &'g Gtm<'g>, draft: &mut Draft) -> Self {
        let mut records: Vec<&Declared<'g>> = gtm.records.iter().collect();
        // Sort the topology records by their `order` field only. If the longest match setting is enabled, BIG-IP has
        // already numbered the records in longest-match order.
        records.sort_by_cached_key(|record| record.body.number("order").unwrap_or(u32::MAX));
        let mut sets = Sets { gtm, draft, regions: HashMap::new() };
        let (mut topology, mut numbers) = (Self::default(), HashMap::new());
        let (mut server_sides, mut side_numbers) = (Vec::<Side>::new(), HashMap::new());
        for (position, record) in records.into_iter().enumerate() {
            let words: Vec<&str> = record.object.head.iter().skip(3).map(String::as_str).collect();
            let mut sides = words.split(|word| *word == "server:");
            let (ldns, server) =
                (sides.next().unwrap_or_default(), sides.next().unwrap_or_default());
            let both =
                sets.parse(ldns, 0).and_then(|clients| Ok((clients, sets.parse(server, 0)?)));
            let (clients, servers) = match both {
                Ok(both) => both,
                Err(reason) => {
                    let origin =
                        record.origin(format!("topology record ldns: {}", words.join(" ")));
                    sets.draft.left_out(&origin, reason);
                    continue;
                }
            };
            let number = *numbers.entry(ldns.to_vec()).or_insert_with(|| {
                topology.clients.push(clients);
                topology.clients.len() - 1
            });
            let side = *side_numbers.entry(server.to_vec()).or_insert_with(|| {
                topology.add_side(server_sides.len(), servers);
                server_sides.push(Side::new());
                server_sides.len() - 1
            });
            if let Some(side) = server_sides.get_mut(side) {
                side.push((position, (number, record.body.number("score").unwrap_or(1))));
            }
        }
        topology.scores = Scores::new(server_sides);
        topology
    }

    fn add_side(&mut self, number: usize, servers: Rc<Set<'g>>) {
        if !servers.is_plain() {
            return self.others.push((number, servers));
        }
        for term in &servers.terms {
            self.by_term.entry(term.clone()).or_default().push(number);
        }
    }

    /// Ranks candidates with these scores for each client group. Candidates without a score get the rank [`UNSCORED`].
    pub(super) fn ranks(&self, scores: &[ScoresId]) -> Ranks {
        let lists = || scores.iter().map(|id| self.scores.list(*id));
        let numbers: BTreeSet<usize> = lists().flatten().map(|(set, _)| *set).collect();
        let mut all = BTreeSet::from([Clients::ALL]);
        for set in numbers.iter().filter_map(|at| self.clients.get(*at)) {
            set.add_clients(&mut all);
        }
        let indexes: Vec<_> = lists().map(|list| Index::new(list, &self.clients)).collect();
        let row = |clients: Clients| {
            let terms: Vec<Term<'_>> = clients.ancestors().map(Term::Clients).collect();
            (
                clients,
                indexes.iter().map(|index| UNSCORED - u64::from(index.score(&terms))).collect(),
            )
        };
        Ranks(all.into_iter().map(row).collect())
    }

    pub(super) fn scores_of(&mut self, candidate: &Candidate<'g>) -> ScoresId {
        let host = candidate.address.map(|address| Clients::Network(geo::Prefix::host(address)));
        let mut terms: Vec<Term<'g>> =
            host.iter().flat_map(Clients::ancestors).map(Term::Clients).collect();
        terms.extend(candidate.pool.map(Term::Pool));
        terms.extend(candidate.datacenter.map(Term::Datacenter));
        let listed = terms.iter().filter_map(|term| self.by_term.get(term)).flatten();
        let others = self.others.iter().filter(|(_, set)| set.matches(&terms)).map(|(at, _)| at);
        let sides = listed.chain(others).copied().collect();
        self.scores.of_sides(sides)
    }
}

struct Sets<'g, 'd> {
    gtm: &'g Gtm<'g>,
    draft: &'d mut Draft,
    regions: HashMap<&'g str, Rc<Set<'g>>>,
}

impl<'g> Sets<'g, '_> {
    /// Parses one side of a topology record, or one region member, from words such as `not country DE`.
    fn parse(&mut self, words: &[&'g str], depth: usize) -> Result<Rc<Set<'g>>, String> {
        let location_term = |selector: Option<Selector>| {
            let reason = || format!("{} is not a known location", words.join(" "));
            selector.map(|location| Term::Clients(Clients::Location(location))).ok_or_else(reason)
        };
        let term = match words {
            ["not", rest @ ..] if rest.first() != Some(&"not") => {
                return Ok(Rc::new(Set {
                    except: vec![self.parse(rest, depth)?],
                    ..Set::default()
                }));
            }
            ["region", name] => return self.region(short_name(name), depth),
            ["pool", .., name] => Term::Pool(short_name(name)),
            ["datacenter", name] => Term::Datacenter(short_name(name)),
            ["subnet", prefix] => {
                Term::Clients(Clients::network_or_all(&without_route_domain(prefix))?)
            }
            ["continent", code] => location_term(code.parse().ok().map(Selector::Continent))?,
            ["country", code] => location_term(Country::named(code).map(Selector::Country))?,
            ["state", name @ ..] => location_term(state(&name.join(" ")))?,
            ["isp" | "geoip-isp", ..] => {
                return Err(
                    "matching ISPs by name is not supported: add an `asn` filter with their AS numbers"
                        .into(),
                );
            }
            _ => return Err(format!("`{}` is not supported", words.join(" "))),
        };
        Ok(Rc::new(Set { terms: HashSet::from([term]), ..Set::default() }))
    }

    fn region(&mut self, name: &'g str, depth: usize) -> Result<Rc<Set<'g>>, String> {
        if let Some(known) = self.regions.get(name) {
            return Ok(Rc::clone(known));
        }
        let region = self.gtm.regions.get(name).ok_or(format!("region {name} is not declared"))?;
        if depth >= NESTING_MAX {
            return Err(format!("regions are nested more than {NESTING_MAX} deep, or form a loop"));
        }
        let (origin, mut set) = (region.origin(format!("region {name}")), Set::default());
        let mut except = Set::default();
        for words in region.body.block("region-members").phrases() {
            let (member_words, target_set) = match words.as_slice() {
                ["not", rest @ ..] => (rest, &mut except),
                all => (all, &mut set),
            };
            let reason = match self.parse(member_words, depth + 1) {
                Ok(member) if member.is_plain() => {
                    target_set.terms.extend(member.terms.iter().cloned());
                    continue;
                }
                Ok(member) if target_set.parts() + member.parts() <= PARTS_MAX => {
                    target_set.nested.push(member);
                    continue;
                }
                Ok(_) => "too many regions with exceptions are nested here".to_owned(),
                Err(reason) => reason,
            };
            self.draft.left_out(&origin, format!("{}: {reason}", words.join(" ")));
        }
        if !except.terms.is_empty() || !except.is_plain() {
            set.except.push(Rc::new(except));
            self.draft.guess(
                &origin,
                "its members with `not` are treated as exceptions to the other members",
            );
        }
        Ok(Rc::clone(self.regions.entry(name).or_insert(Rc::new(set))))
    }
}

fn without_route_domain(prefix: &str) -> String {
    let Some((address, rest)) = prefix.split_once('%') else { return prefix.to_owned() };
    format!("{address}{}", rest.trim_start_matches(|c: char| c.is_ascii_digit()))
}
