//! Parses a query and looks its name up.
//!
//! A worker looks at a whole batch at once, step by step, and only then answers one query after the
//! other: see [`look_at_all`].

use crate::compile::names::Slot;
use crate::compile::{Names, Published, Steered};
use crate::wire::edns::{Edns, NotEdns};
use crate::wire::header::{self, Header};
use crate::wire::name::NameBuffer;
use crate::wire::question::Question;
use geo::Home;
use std::net::IpAddr;

#[derive(Clone, Copy, Debug)]
pub struct Incoming<'m> {
    pub bytes: &'m [u8],
    pub source: IpAddr,
}

/// What the first look at one message gave.
#[derive(Clone, Debug)]
pub struct ParsedQuery {
    pub(super) header: Option<Header>,
    /// The question of a plain query; `None` if the message is no such query, or malformed.
    pub(super) question: Option<Question>,
    /// The lower-cased name of that question.
    pub(super) name: NameBuffer,
    /// The OPT record of a plain query.
    pub(super) edns: Result<Option<Edns>, NotEdns>,
    /// What answers the question, as far as its name says.
    pub(super) found: Option<Slot>,
}

impl Default for ParsedQuery {
    fn default() -> Self {
        Self { header: None, question: None, name: [0; 256], edns: Ok(None), found: None }
    }
}

impl ParsedQuery {
    /// Reads a message; `seed` is that of the names which it will be answered from.
    #[inline]
    pub(super) fn read(&mut self, message: &[u8], seed: u64) {
        self.header = Header::read(message);
        self.question = None;
        let Some(header) = self.header.filter(|header| header.is_plain()) else {
            return self.read_without_question(message);
        };
        let Some(question) = Question::read(message, seed, &mut self.name) else { return };
        let additional = message.get(question.end()..).unwrap_or_default();
        self.edns = match (header.has_additional(), additional) {
            (false, []) => Ok(None),
            (false, _) => Err(NotEdns::Malformed),
            _ => Edns::read(additional).map(Some),
        };
        self.question = Some(question);
    }

    /// Reads the OPT record of a query that has no question, if that is all it has.
    #[cold]
    fn read_without_question(&mut self, message: &[u8]) {
        if self.header.is_some_and(Header::asks_nothing) {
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

    /// Where the search for the client's class will begin.
    #[inline]
    fn home(&self, published: &Published, steered: &Steered, source: IpAddr) -> Option<Home> {
        let map = published.maps.get(usize::from(steered.map?))?;
        let subnet = self.edns.ok().flatten().and_then(|edns| edns.subnet);
        Some(match subnet.and_then(|subnet| subnet.prefix()) {
            Some((address, _)) => map.home(address, true),
            None => map.home(source, false),
        })
    }
}

/// Looks at a batch of messages and fetches the memory that their answers will come from.
///
/// Every step is done for all messages before the next one begins, so that they wait for memory
/// together: with 100,000 names, or clients from everywhere, that is most of what an answer would
/// cost alone. A step only reads what the one before it fetched:
///
/// 1. read the message: header, question, OPT
/// 2. the slot of the name's hash
/// 3. the record behind it, and the bodies beside that
/// 4. what answers: the entry of a steered name, its table, the root of the client's address
/// 5. the rows of that table, and the client's class
#[inline]
pub fn look_at_all<'m>(
    parsed_queries: &mut [ParsedQuery],
    published: &Published,
    messages: impl Iterator<Item = Incoming<'m>> + Clone,
) {
    let names = &published.names;
    let mut count = 0;
    for (parsed_query, message) in parsed_queries.iter_mut().zip(messages.clone()).take(MOST) {
        parsed_query.read(message.bytes, names.seed);
        count += 1;
    }
    let parsed_queries = parsed_queries.get_mut(..count).unwrap_or_default();
    let mut homes = [Names::NOWHERE; MOST];
    for (home, parsed_query) in homes.iter_mut().zip(&*parsed_queries) {
        *home = parsed_query.question.map_or(Names::NOWHERE, |question| names.home(question.hash));
    }
    let read = homes.iter().take(count).fold(0, |read, home| read ^ names.warm(*home));
    std::hint::black_box(read);
    let mut clients = [None; MOST];
    let mut any = false;
    for ((client, parsed_query), message) in
        clients.iter_mut().zip(&mut *parsed_queries).zip(messages)
    {
        parsed_query.find(names);
        if let Some(steered) = parsed_query.steered(published) {
            *client = parsed_query.home(published, steered, message.source);
            any = true;
        }
    }
    if any {
        warm_steered(published, parsed_queries, &clients);
    }
}

/// Step 5 of [`look_at_all`].
#[inline]
fn warm_steered(
    published: &Published,
    parsed_queries: &[ParsedQuery],
    clients: &[Option<Home>; MOST],
) {
    let mut read = 0;
    for (client, parsed_query) in clients.iter().zip(parsed_queries) {
        let Some(steered) = parsed_query.steered(published) else { continue };
        read ^= steered.table.warm() ^ u64::from(steered.bodies.warm());
        let map = steered.map.and_then(|map| published.maps.get(usize::from(map)));
        if let (Some(map), Some(home)) = (map, client) {
            read ^= map.warm(*home);
        }
    }
    std::hint::black_box(read);
}

/// Most messages of a batch.
pub const MOST: usize = 64;
