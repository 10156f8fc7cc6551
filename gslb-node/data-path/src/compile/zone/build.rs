//! Zones and steered names -> [`Names`].

use super::tree::Tree;
use super::zone_compiler::{ZoneCompiler, add_failing};
use crate::compile::bodies::{ArenaFull, BodyId};
use crate::compile::dnssec::denials::Denials;
use crate::compile::dnssec::signing::{Signer, Signing};
use crate::compile::names::{Names, NamesBuilder, SteeredId};
use crate::wire::name;
use geo::checkpoint;
use gslb_model::pool::Families;
use gslb_model::{DnsName, RecordRef};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// A steered name; its first label may be `*`.
#[derive(Clone, Copy, Debug)]
pub struct SteeredSource<'a> {
    /// Owner name, lower-cased wire form.
    pub owner: &'a [u8],
    /// The types that it gives out; the same for every client, always.
    pub kind: Families,
    /// Its index in [`Published::steered`](crate::compile::Published::steered).
    pub id: SteeredId,
    /// The types that it has beside, each by an index of its own.
    pub records: &'a [(u16, SteeredId)],
}

#[derive(Clone, Debug)]
pub struct ZoneSource<'a> {
    /// The apex, lower-cased wire form.
    pub apex: &'a [u8],
    /// The static records, in any order; SOA and NS at the apex among them.
    pub records: Vec<RecordRef<'a>>,
    /// The steered names in this zone and in no zone below it.
    pub steered: Vec<SteeredSource<'a>>,
    pub signing: Signing<'a>,
}

/// A zone that is answered, as it is given to the compiler.
pub(in crate::compile) struct Job<'a> {
    pub(in crate::compile) source: &'a ZoneSource<'a>,
    /// The apexes of the zones next below that are served.
    pub(super) children: Vec<&'a [u8]>,
    /// None: the source is the whole zone.
    pub(in crate::compile) part: Option<Part<'a>>,
}

/// Which names of a zone that was compiled before are compiled again.
pub(in crate::compile) struct Part<'a> {
    pub(in crate::compile) number: u32,
    pub(in crate::compile) nodata: BodyId,
    pub(super) due: BTreeSet<&'a [u8]>,
    /// The names that are in the source as they are in the whole zone, and have their neighbours there.
    pub(in crate::compile) asked: BTreeSet<&'a [u8]>,
}

/// Why zones cannot be compiled. What the model's checks let through must not end here.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ZoneFault {
    NoSoa(String),
    OutOfZone(String),
    Twice(String),
    TooLarge(String),
    Unsigned(String),
    Full,
}

impl fmt::Display for ZoneFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoSoa(apex) => write!(f, "the zone {apex} has no SOA record"),
            Self::OutOfZone(owner) => write!(f, "{owner} is outside its zone"),
            Self::Twice(apex) => write!(f, "the zone {apex} is declared twice"),
            Self::TooLarge(owner) => {
                write!(f, "an answer for {owner} does not fit into a DNS message")
            }
            Self::Unsigned(apex) => write!(f, "the key of the zone {apex} makes no signatures"),
            Self::Full => f.write_str("the zones need more memory than the tables can address"),
        }
    }
}

impl std::error::Error for ZoneFault {}

impl From<ArenaFull> for ZoneFault {
    fn from(_: ArenaFull) -> Self {
        Self::Full
    }
}

impl Names {
    /// Compiles all zones; `seed` should not be known to those who ask.
    pub fn build(seed: u64, zones: &[ZoneSource<'_>]) -> Result<Self, ZoneFault> {
        let mut below = BTreeMap::new();
        for zone in zones {
            if below.insert(zone.apex, Vec::new()).is_some() {
                return Err(ZoneFault::Twice(text(zone.apex)));
            }
        }
        for zone in zones {
            let above = name::ancestry(zone.apex).skip(1).find(|n| below.contains_key(n));
            if let Some(children) = above.and_then(|above| below.get_mut(above)) {
                children.push(zone.apex);
            }
        }
        let names = zones.iter().map(|zone| zone.records.len() + zone.steered.len()).sum();
        let mut builder = NamesBuilder::new(seed, names);
        let answered = zones.iter().filter(|zone| zone.signing.failure().is_none());
        let jobs = answered.map(|source| Job {
            source,
            children: below.remove(source.apex).unwrap_or_default(),
            part: None,
        });
        compile(&jobs.collect::<Vec<_>>(), &mut builder)?;
        for zone in zones {
            if let Some(failure) = zone.signing.failure() {
                add_failing(zone.apex, failure, &mut builder)?;
            }
        }
        Ok(builder.finish())
    }
}

/// With a zone whose apex is compiled, the next one above must be among the jobs.
pub(in crate::compile) fn compile(
    jobs: &[Job<'_>],
    builder: &mut NamesBuilder,
) -> Result<(), ZoneFault> {
    let mut trees = BTreeMap::new();
    for Job { source, children, part } in jobs {
        checkpoint::begin("zone", &Apex(source.apex));
        let tree = Tree::new(source, children)?;
        let signer = source.signing.key().map(|key| Signer { apex: source.apex, key });
        let ((_, ttl), asked) = (tree.soa()?, part.as_ref().map(|part| &part.asked));
        let denials = signer.map(|signer| Denials::new(&tree, &signer, ttl, asked)).transpose()?;
        trees.insert(source.apex, (tree, signer, denials, part));
    }
    let mut compilers = BTreeMap::new();
    for (apex, (tree, signer, denials, part)) in &trees {
        checkpoint::begin("zone", &Apex(apex));
        let signing = signer.zip(denials.as_ref());
        compilers.insert(*apex, ZoneCompiler::new(tree, signing, part.as_ref(), builder)?);
    }
    for (apex, compiler) in &compilers {
        checkpoint::begin("zone", &Apex(apex));
        compiler.compile(name::ancestry(apex).skip(1).find_map(|n| compilers.get(n)), builder)?;
    }
    checkpoint::begin_all(&[]);
    Ok(())
}

/// Formats a name in wire form only when it is displayed.
struct Apex<'a>(&'a [u8]);

impl fmt::Display for Apex<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&text(self.0))
    }
}

/// A name in wire form as it is told in faults.
pub(in crate::compile) fn text(name: &[u8]) -> String {
    DnsName::from_wire(name).map_or_else(|fault| fault.to_string(), String::from)
}
