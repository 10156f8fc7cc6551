//! Finds the continent of a client in the shared GeoIP table. A table of continents would give wider ECS scopes, but a
//! failover cannot wait for one to be built.

use geo::{Continent, Located, Locator, NetworkTable, PlaceTable, Prefix};
use std::net::IpAddr;
use std::sync::Arc;

#[derive(Clone, Debug)]
pub(in crate::compile) struct Continents(Arc<Locator>);

impl Continents {
    pub(in crate::compile) fn new(geoip: &Arc<PlaceTable>) -> Self {
        let none = Arc::new(NetworkTable::new(std::iter::empty()));
        Self(Arc::new(Locator::new(Arc::clone(geoip), [Arc::clone(&none), none])))
    }

    /// Returns the continent and the ECS scope. Does not allocate.
    pub(in crate::compile) fn find(
        &self,
        subnet: Option<Prefix>,
        source: IpAddr,
    ) -> (Option<Continent>, u8) {
        let class = |it: Located<'_>| it.place.continent.map_or(u64::MAX, |it| it as u64);
        let (located, scope) = match subnet {
            Some(subnet) => self.0.client(subnet, source, class),
            None => (self.0.source(source), 0),
        };
        (located.place.continent, scope)
    }
}
