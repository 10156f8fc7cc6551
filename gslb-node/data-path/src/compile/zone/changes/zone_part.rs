//! The subset of a zone that is needed to compile some of its names with the same result as a full compilation.

use crate::compile::names::{DenialOrder, Names, NamesBuilder, Negative};
use crate::compile::zone::build::{Job, Part, ZoneError, ZoneSource};
use crate::compile::zone::inputs::ZoneInputs;
use crate::compile::zone::steered_ids::SteeredIds;
use crate::compile::zone::tree::Tree;
use crate::compile::zone::zone_compiler::ZoneCompiler;
use gslb_model::DnsName;
use std::collections::BTreeSet;
use std::iter::successors;

pub(super) struct ZonePart<'i> {
    zone: ZoneInputs<'i>,
    ids: &'i SteeredIds,
    number: u32,
    negative: Negative,
    /// The order of the zone's NSEC or NSEC3 records before the change.
    denials: DenialOrder,
    due: BTreeSet<DnsName>,
    /// The names to recompile (`due`), the names that their compilation looks up, and the ancestors of all these names.
    requested: BTreeSet<DnsName>,
    /// All loaded names. Besides the names in `requested`, these are their NSEC or NSEC3 neighbours, one descendant of
    /// each empty non-terminal, and all ancestors.
    loaded: BTreeSet<DnsName>,
}

impl<'i> ZonePart<'i> {
    /// Creates a subset of the zone that contains only the apex.
    pub(super) fn new(zone: ZoneInputs<'i>, ids: &'i SteeredIds, earlier: &Names) -> Option<Self> {
        let apex = &zone.served.zone.name;
        let (number, negative) = earlier.zone_at(apex.wire())?;
        let (denials, loaded) = (earlier.denials_of(apex.wire())?, BTreeSet::from([apex.clone()]));
        let (due, requested) = (BTreeSet::new(), BTreeSet::new());
        Some(Self { zone, ids, number, negative, denials, due, requested, loaded })
    }

    /// Loads the names to recompile and the names that they depend on. Finds the dependencies by compiling the names
    /// repeatedly as a dry run, until no new name is looked up.
    pub(super) fn set_due(&mut self, due: BTreeSet<DnsName>) -> Result<(), ZoneError> {
        due.iter().for_each(|name| self.request(name));
        self.due = due;
        loop {
            let known = self.requested.len();
            for name in self.looked_up()? {
                // A name that is too long cannot exist, so skip it.
                if let Ok(name) = DnsName::from_wire(&name) {
                    self.request(&name);
                }
            }
            if self.requested.len() == known {
                return Ok(());
            }
        }
    }

    /// Compiles the names as a dry run, and returns the names that were looked up. The dry run signs nothing. Otherwise
    /// an observer node, which has to fetch its signatures, would wait for signatures over incomplete data.
    fn looked_up(&self) -> Result<Vec<Box<[u8]>>, ZoneError> {
        let (source, mut scratch) = (self.source(), NamesBuilder::default());
        let Job { children, part, .. } = self.job(&source);
        let tree = Tree::new(&source, &children)?;
        ZoneCompiler::new(&tree, None, part.as_ref(), &mut scratch)?.try_names(&mut scratch)?;
        Ok(tree.take_looked_up())
    }

    pub(super) fn request(&mut self, name: &DnsName) {
        for name in self.ancestors(name) {
            if !self.requested.insert(name.clone()) {
                return;
            }
            self.load(&name);
        }
    }

    /// Loads the NSEC or NSEC3 neighbours of the requested names. The neighbours come from the chain before the change.
    /// That is sufficient, because added and removed names are already among the requested names.
    pub(super) fn load_neighbours(&mut self) {
        let denials = self.denials.clone();
        for name in self.requested.clone() {
            let successors = denials.following(name.wire()).into_iter();
            for other in successors.chain([denials.previous(name.wire())]).flatten() {
                if let Ok(other) = DnsName::from_wire(other) {
                    self.load(&other);
                }
            }
        }
    }

    fn load(&mut self, name: &DnsName) {
        // An empty non-terminal exists only through a descendant, so load one descendant too.
        let below = self.zone.served.one_at_or_below(name);
        self.loaded.extend(self.ancestors(below.as_ref().unwrap_or(name)));
    }

    /// Returns a name and its ancestors within the zone.
    fn ancestors(&self, name: &DnsName) -> impl Iterator<Item = DnsName> + use<'i> {
        let apex = &self.zone.served.zone.name;
        successors(Some(name.clone()), DnsName::parent).take_while(|name| name.is_in(apex))
    }

    fn is_own(&self, name: &DnsName) -> bool {
        let served = self.zone.served;
        served.config.zone_of(name).is_some_and(|zone| zone.name == served.zone.name)
    }

    pub(super) fn source(&self) -> ZoneSource<'_> {
        let records = self.loaded.iter().flat_map(|name| self.zone.served.records_of(name));
        let own = self.loaded.iter().filter(|name| self.is_own(name));
        self.zone.source(records, own.filter_map(|name| self.ids.get(name)).collect())
    }

    pub(super) fn job<'a>(&'a self, source: &'a ZoneSource<'a>) -> Job<'a> {
        let is_child = |name: &&DnsName| {
            self.zone.served.config.zones.contains_key(*name)
                && name.parent().is_some_and(|above| self.is_own(&above))
        };
        let children = self.loaded.iter().filter(is_child).map(DnsName::wire).collect();
        let [due, requested] =
            [&self.due, &self.requested].map(|names| names.iter().map(DnsName::wire).collect());
        let part = Part { number: self.number, nodata: self.negative.nodata, due, requested };
        Job { source, children, part: Some(part) }
    }
}
