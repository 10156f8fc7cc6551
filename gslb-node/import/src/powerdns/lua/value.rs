//! The values of Lua expressions.

use std::collections::BTreeMap;
use std::rc::Rc;

#[derive(Clone, Debug, Default, PartialEq)]
pub(super) enum Value {
    #[default]
    Nil,
    Flag(bool),
    Text(Rc<str>),
    Table(Rc<Table>),
    /// The result of `countryCode()` or a similar function. The value is symbolic and is evaluated only in comparisons.
    Code(Attribute),
    Picked(Rc<Picked>),
}

#[derive(Debug, Default, PartialEq)]
pub(super) struct Table {
    pub(super) list: Vec<Value>,
    pub(super) fields: BTreeMap<Rc<str>, Value>,
    /// Number of values in the table, including the values in nested tables.
    pub(super) size: usize,
    pub(super) depth: usize,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Attribute {
    Continent,
    Country,
    Region,
    Asn,
    Netmask,
}

/// The answer of a record for one client group.
#[derive(Clone, Debug, Default, PartialEq)]
pub(in crate::powerdns) struct Picked {
    /// Item sets in failover order: the first set with a healthy item is used.
    pub(in crate::powerdns) sets: Vec<Vec<Item>>,
    pub(in crate::powerdns) selector: Selector,
    pub(in crate::powerdns) check: Option<Check>,
}

#[derive(Clone, Debug, PartialEq)]
pub(in crate::powerdns) struct Item {
    pub(in crate::powerdns) data: String,
    pub(in crate::powerdns) weight: u32,
    /// The host that `ifurlextup` probes for this item, with an optional port.
    pub(in crate::powerdns) probe: Option<String>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(in crate::powerdns) enum Selector {
    #[default]
    All,
    Random(u32),
    Hashed,
    Closest,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(in crate::powerdns) struct Check {
    /// Protocol of the health check: `tcp`, `http` or `https`.
    pub(in crate::powerdns) kind: String,
    pub(in crate::powerdns) host: Option<String>,
    pub(in crate::powerdns) port: Option<u16>,
    pub(in crate::powerdns) path: String,
    pub(in crate::powerdns) options: BTreeMap<String, String>,
    pub(in crate::powerdns) headers: Vec<String>,
}

impl Value {
    pub(super) fn is_true(&self) -> bool {
        !matches!(self, Self::Nil | Self::Flag(false))
    }

    pub(super) fn text(&self) -> Result<&str, String> {
        match self {
            Self::Text(text) => Ok(text),
            Self::Code(_) => Err("the location of the client is used as a string".to_owned()),
            Self::Nil => Err("a value is missing, or a variable is not set".to_owned()),
            _ => Err("expected a string or a number".to_owned()),
        }
    }

    pub(super) fn number<N: std::str::FromStr>(&self) -> Result<N, String> {
        let text = self.text()?;
        text.parse().map_err(|_| format!("{text:?} is not a whole number in the valid range"))
    }

    /// Returns the list items of a table. Any other value is treated as a list with one item.
    pub(super) fn list(&self) -> &[Self] {
        match self {
            Self::Table(table) => &table.list,
            one => std::slice::from_ref(one),
        }
    }

    pub(super) fn fields(&self) -> impl Iterator<Item = (&str, &Self)> {
        let table = if let Self::Table(table) = self { Some(table) } else { None };
        table.into_iter().flat_map(|table| &table.fields).map(|(key, value)| (&**key, value))
    }
}
