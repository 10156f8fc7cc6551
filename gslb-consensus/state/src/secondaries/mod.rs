//! External secondary servers, which receive zones from the nodes by zone transfer.
//!
//! ```text
//! gslbctl secondary add --> SetSecondary --> transfer permissions and NOTIFY targets
//! leader: steered names or signatures in a transfer changed --> RaiseSerials --> NOTIFY --> transfer
//! leader: a secondary has a serial from another source --> AdvanceSerials --> NOTIFY --> transfer
//! gslbctl snapshot restore --> restored_serials: skips the serials that were used since the backup
//! ```

mod advance_serials;
mod raise_serials;
mod restored_serials;
mod set_secondary;

pub use advance_serials::AdvanceSerials;
pub use raise_serials::{AnswerKey, FailoverAnswers, RaiseSerials, TransferDigests};
pub use set_secondary::SetSecondary;

use crate::formats::optional;
use crate::{Drills, State, Traffic};
use geo::{Country, Prefix};
use gslb_model::DnsName;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

/// Secondary servers by their operator-assigned names.
pub type Secondaries = BTreeMap<String, Secondary>;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Secondary {
    /// The zones that the server may transfer. Empty means all zones.
    pub zones: BTreeSet<DnsName>,
    /// The TSIG key that the server must sign its requests with.
    pub key: Option<DnsName>,
    /// The source prefixes that requests must come from. Empty means any address.
    pub from: Vec<Prefix>,
    pub notify: Vec<SocketAddr>,
    /// Transfers contain the answers that this client would get for steered names. `None` omits steered names.
    pub steered: Option<Client>,
    pub needs_tls: bool,
    /// Whether the answers follow the committed health. Otherwise they assume that all endpoints are healthy.
    #[serde(with = "optional")]
    pub follows_health: bool,
}

/// The representative client whose answers a secondary server serves to all clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Client {
    Unknown,
    In(Country),
    At(IpAddr),
}

impl Secondary {
    pub fn has(&self, zone: &DnsName) -> bool {
        self.zones.is_empty() || self.zones.contains(zone)
    }

    /// Returns whether the answers may follow health. Without a NOTIFY, the server could transfer a failover late, and
    /// then keep it until the next refresh of the zone.
    pub fn can_follow_health(&self) -> bool {
        self.steered.is_some() && !self.notify.is_empty()
    }

    /// Returns whether a request with this TSIG key and source address belongs to this secondary.
    pub fn matches_request(&self, key: Option<&DnsName>, source: IpAddr) -> bool {
        let is_from =
            self.from.is_empty() || self.from.iter().any(|prefix| prefix.contains(source));
        is_from && self.key.as_ref().is_none_or(|own| Some(own) == key)
    }
}

impl State {
    /// Lets every secondary follow health that can. Called when the upgrade is finished.
    pub(crate) fn let_secondaries_follow_health(&mut self) {
        for secondary in Arc::make_mut(&mut self.secondaries).values_mut() {
            secondary.follows_health |= secondary.can_follow_health();
        }
    }

    /// Returns a copy of the state in which every endpoint is healthy, no region is overloaded and no drill runs. Only
    /// the settings of operators, the sites of names with `single_site` and the elected leaders affect its answers.
    pub fn if_all_healthy(&self) -> Self {
        let (Self { weights, shifts, splits, overrides, .. }, none) = (self, Self::default());
        let active_sites = &Arc::new(self.chosen_sites());
        let health = Arc::new(self.health_without_failures());
        self.clone().with_traffic(Traffic {
            weights,
            shifts,
            splits,
            overrides,
            active_sites,
            health: &health,
            ..none.traffic()
        })
    }

    /// Returns a copy of the state without short TTLs, ramps and load shedding. A secondary gives one answer to all its
    /// clients, so it cannot move a part of them.
    pub fn without_gradual_moves(&self) -> Self {
        let mut drills = Drills::default();
        drills
            .running
            .extend(self.drills.running.clone().into_iter().filter(|(_, it)| it.keep == 0));
        let Self { disputed, settling, slow_starts, load_shedding, manual_shares, .. } =
            Self::default();
        Self {
            drills: Arc::new(drills),
            disputed,
            settling,
            slow_starts,
            load_shedding,
            manual_shares,
            error_shares: Arc::default(),
            ..self.clone()
        }
    }
}

impl fmt::Display for Client {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unknown => f.write_str("a client of unknown place"),
            Self::In(country) => write!(f, "a client in {country}"),
            Self::At(address) => write!(f, "the client {address}"),
        }
    }
}

/// Formats a readable summary, such as `shop.example., with key ns2., steered names as for a client in DE`.
impl fmt::Display for Secondary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fn list<T: ToString>(label: &str, items: impl IntoIterator<Item = T>) -> Option<String> {
            let items: Vec<String> = items.into_iter().map(|one| one.to_string()).collect();
            (!items.is_empty()).then(|| format!("{label}{}", items.join(" ")))
        }
        let parts = [
            list("", &self.zones).or_else(|| Some("all zones".to_owned())),
            list("with key ", &self.key),
            list("from ", &self.from),
            self.needs_tls.then(|| "over TLS only".to_owned()),
            list("NOTIFY to ", &self.notify),
            list("steered names as for ", self.steered)
                .or_else(|| Some("without steered names".to_owned())),
            self.follows_health.then(|| "follows health".to_owned()),
        ];
        f.write_str(&parts.into_iter().flatten().collect::<Vec<_>>().join(", "))
    }
}
