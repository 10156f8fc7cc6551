//! Parses a query and looks up its name.
//!
//! A worker parses a whole batch, one step at a time, before it answers the queries individually. See [`parse_batch`].

use crate::compile::names::Slot;
use crate::compile::{Names, Published, Steered};
use crate::wire::edns::{Edns, NotEdns};
use crate::wire::header::{self, Header};
use crate::wire::name::NameBuffer;
use crate::wire::question::Question;
use geo::{ClassTable, Home};
use std::net::IpAddr;

#[derive(Clone, Copy, Debug)]
pub struct Incoming<'m> {
    pub bytes: &'m [u8],
    pub source: IpAddr,
}

/// The result of parsing a message and looking up its name.
#[derive(Clone, Debug)]
pub struct ParsedQuery {
    pub(super) header: Option<Header>,
    /// The question of a standard query. `None` for other messages and for malformed queries.
    pub(super) question: Option<Question>,
    /// The query name in lowercase.
    pub(super) name: NameBuffer,
    /// The OPT record of a standard query.
    pub(super) edns: Result<Option<Edns>, NotEdns>,
    /// The result of looking up the query name and type.
    pub(super) found: Option<Slot>,
}

impl Default for ParsedQuery {
    fn default() -> Self {
        Self { header: None, question: None, name: [0; 256], edns: Ok(None), found: None }
    }
}

impl ParsedQuery {
    /// Parses a message. `seed` must be the hash seed of the name table that will answer the query.
    #[inline]
    pub(super) fn read(&mut self, message: &[u8], seed: u64) {
        self.header = Header::read(message);
        self.question = None;
        let Some(header) = self.header.filter(|header| header.is_plain()) else {
            return self.read_without_question(message);
        };
        let Some(question) = Question::read(message, seed, &mut self.name) else { return };
        let additional = message.get(question.end()..).unwrap_or_default();
        self.question = Some(question);
        if !header.has_additional() {
            self.edns = if additional.is_empty() { Ok(None) } else { Err(NotEdns::Malformed) };
            return;
        }
        self.edns = Ok(Some(Edns::default()));
        if let Ok(Some(edns)) = &mut self.edns
            && let Err(error) = edns.read_in_place(additional)
        {
            self.edns = Err(error);
        }
    }

    /// Parses the OPT record of a cookie-only query, which has no question.
    #[cold]
    fn read_without_question(&mut self, message: &[u8]) {
        if self.header.is_some_and(Header::is_cookie_only) {
            self.edns = Edns::read(message.get(header::LENGTH..).unwrap_or_default()).map(Some);
        }
    }

    #[inline]
    pub(super) fn find(&mut self, names: &Names) {
        self.found = self.question.and_then(|question| names.find(&self.name, &question));
    }

    #[inline]
    pub(super) fn steered<'p>(&self, published: &'p Published) -> Option<&'p Steered> {
        match self.found {
            Some(Slot::Steered(id)) => published.steered.get(id.0 as usize),
            _ => None,
        }
    }

    /// Returns the name's class map, which maps addresses to client classes, and the position at which the lookup of the
    /// client's address will start. Returns `None` if the name has no class map.
    #[inline(always)]
    fn home<'p>(&self, published: &'p Published, source: IpAddr) -> Option<(&'p ClassTable, Home)> {
        let map = published.maps.get(usize::from(self.steered(published)?.map?))?;
        let edns = self.edns.as_ref().ok().and_then(Option::as_ref);
        Some(match edns.and_then(Edns::client_prefix) {
            Some((address, _)) => (map, map.home(address, true)),
            None => (map, map.home(source, false)),
        })
    }
}

/// Parses a batch of messages and prefetches the memory that their answers need.
///
/// Each step runs for all messages before the next step starts, so that their cache misses overlap. With 100,000 names
/// or widely spread clients, cache misses are most of the cost of a single answer. Each step reads only memory that the
/// previous step located:
///
/// 1. parse the header, question and OPT record
/// 2. load the hash table slot of the name
/// 3. load the name's record and the encoded answers next to it
/// 4. for a steered name, load its entry, its decision table and its answers
/// 5. load the root node for the client's address, and then the client's class
#[inline]
pub fn parse_batch<'m>(
    parsed_queries: &mut [ParsedQuery],
    published: &Published,
    messages: impl Iterator<Item = Incoming<'m>> + Clone,
) {
    let names = &published.names;
    let mut count = 0;
    for (parsed_query, message) in parsed_queries.iter_mut().zip(messages.clone()).take(BATCH_MAX) {
        parsed_query.read(message.bytes, names.seed);
        count += 1;
    }
    let parsed_queries = parsed_queries.get_mut(..count).unwrap_or_default();
    let mut homes = [Names::NOWHERE; BATCH_MAX];
    for (home, parsed_query) in homes.iter_mut().zip(&*parsed_queries) {
        *home = parsed_query.question.map_or(Names::NOWHERE, |question| names.home(question.hash));
    }
    let read = homes.iter().take(count).fold(0, |read, home| read ^ names.warm(*home));
    std::hint::black_box(read);
    let mut has_steered = false;
    for parsed_query in &mut *parsed_queries {
        parsed_query.find(names);
        has_steered |= matches!(parsed_query.found, Some(Slot::Steered(_)));
    }
    if has_steered {
        warm_steered(published, parsed_queries, messages);
    }
}

/// Performs steps 4 and 5 of [`parse_batch`]. Each loop is short, so that the CPU runs many iterations at once.
#[inline]
fn warm_steered<'m>(
    published: &Published,
    parsed_queries: &[ParsedQuery],
    messages: impl Iterator<Item = Incoming<'m>>,
) {
    let (mut read, mut has_maps) = (0, false);
    for steered in parsed_queries.iter().filter_map(|query| query.steered(published)) {
        read ^= steered.table.warm() ^ u64::from(steered.bodies.warm());
        has_maps |= steered.map.is_some();
    }
    if has_maps {
        let mut homes = [None; BATCH_MAX];
        for ((home, query), message) in homes.iter_mut().zip(parsed_queries).zip(messages) {
            *home = query.home(published, message.source);
        }
        for (map, home) in homes.iter().take(parsed_queries.len()).flatten() {
            read ^= map.warm(*home);
        }
    }
    std::hint::black_box(read);
}

/// Maximum number of messages in a batch.
pub const BATCH_MAX: usize = 64;
