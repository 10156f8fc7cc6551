//! The frozen layouts of configuration objects that differ from their live types. Stored deltas refer to the bytes of a
//! configuration, so these layouts stay in every format generation.

use crate::monitor::{BalancerCheck, BalancerKind, HttpCheck};
use crate::zone::{Records, RecordsBuilder};
use crate::{DnsName, RecordRef, Zone};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::borrow::Cow;

/// The type of the only stored record of a secondary zone, which holds its settings as JSON. Type 0 is never used for
/// data (RFC 6895 3.1). In any zone, a further record of this type without RDATA means `cap_negative_ttl = false`.
const SETTINGS_TYPE: u16 = 0;

#[derive(Serialize, Deserialize)]
struct StoredZone<'z> {
    name: Cow<'z, DnsName>,
    records: Cow<'z, Records>,
}

impl Zone {
    /// Returns the zone's content in its stored layout.
    pub fn stored_records(&self) -> Cow<'_, Records> {
        if self.primaries.is_none() && self.cap_negative_ttl {
            return Cow::Borrowed(&self.records);
        }
        let primaries =
            self.primaries.as_ref().map(|it| serde_json::to_vec(it).unwrap_or_default());
        let settings =
            (!self.cap_negative_ttl).then_some(&[][..]).into_iter().chain(primaries.as_deref());
        let settings = settings.map(|rdata| RecordRef {
            owner: self.name.wire(),
            rtype: SETTINGS_TYPE,
            ttl: 0,
            rdata,
        });
        let mut records = RecordsBuilder::default();
        // `Zone::secondary` refuses settings that do not fit into a record.
        settings.chain(self.records.iter()).for_each(|record| _ = records.push(record));
        Cow::Owned(records.finish())
    }

    /// Reverses [`Self::stored_records`]. Unreadable settings stay a record, so validation refuses the zone.
    pub fn from_stored(name: DnsName, records: Records) -> Self {
        if records.iter().next().is_some_and(|it| {
            it.rtype == SETTINGS_TYPE && it.rdata.is_empty() && it.owner == name.wire()
        }) {
            let mut others = RecordsBuilder::default();
            records.iter().skip(1).for_each(|record| _ = others.push(record));
            return Self { cap_negative_ttl: false, ..Self::from_stored(name, others.finish()) };
        }
        let only =
            records.iter().next().filter(|only| only.rtype == SETTINGS_TYPE && records.len() == 1);
        match only.and_then(|only| serde_json::from_slice(only.rdata).ok()) {
            Some(primaries) => {
                Self { primaries: Some(primaries), ..Self::new(name, Records::default()) }
            }
            None => Self::new(name, records),
        }
    }
}

impl Serialize for Zone {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        StoredZone { name: Cow::Borrowed(&self.name), records: self.stored_records() }
            .serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Zone {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let StoredZone { name, records } = StoredZone::deserialize(deserializer)?;
        Ok(Self::from_stored(name.into_owned(), records.into_owned()))
    }
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct StoredCheck {
    program: BalancerKind,
    http: HttpCheck,
    /// The backend, after any frontends: `http,https -> web`. Names in HAProxy contain neither spaces nor commas.
    backend: Option<String>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    adds_stats: bool,
}

pub(crate) const ROUTE_SEPARATOR: &str = " -> ";

impl From<BalancerCheck> for StoredCheck {
    fn from(
        BalancerCheck { program, http, mut backend, frontends, adds_stats }: BalancerCheck,
    ) -> Self {
        if !frontends.is_empty() {
            backend =
                Some([frontends.join(","), backend.unwrap_or_default()].join(ROUTE_SEPARATOR));
        }
        Self { program, http, backend, adds_stats }
    }
}

impl From<StoredCheck> for BalancerCheck {
    fn from(StoredCheck { program, http, backend, adds_stats }: StoredCheck) -> Self {
        let route = backend.as_deref().filter(|_| program == BalancerKind::Haproxy);
        let Some((frontends, name)) = route.and_then(|route| route.split_once(ROUTE_SEPARATOR))
        else {
            return Self { program, http, backend, frontends: Vec::new(), adds_stats };
        };
        let frontends = frontends.split(',').map(str::to_owned).collect();
        Self {
            program,
            http,
            backend: (!name.is_empty()).then(|| name.to_owned()),
            frontends,
            adds_stats,
        }
    }
}
