//! The values of Lua expressions.

use crate::powerdns::branches::Attribute;
use std::collections::BTreeMap;
use std::rc::Rc;

#[derive(Clone, Debug, Default, PartialEq)]
pub(super) enum Value {
    #[default]
    Nil,
    Flag(bool),
    Text(Rc<str>),
    Table(Rc<Table>),
    Code(Code),
    /// The variable `bestwho`.
    ClientAddress,
    /// A string that depends on health checks or chance, such as the result of `pickrandom()`.
    PickedOne(Rc<Picked>),
    /// A list that depends on health checks or chance, such as the result of `ifportup()`. It is never empty.
    PickedList(Rc<Picked>),
    /// An item of a `PickedList` other than the first, by its position. It is `nil` if too few items are up.
    LaterItem(Rc<Picked>, usize),
    /// The length of a `PickedList`.
    Length(Rc<Picked>),
    /// The result of `math.random()`: the lowest and highest number. `None` stands for the length of a `PickedList`.
    Random(usize, Option<usize>),
}

#[derive(Debug, Default, PartialEq)]
pub(super) struct Table {
    pub(super) list: Vec<Value>,
    pub(super) fields: BTreeMap<Rc<str>, Value>,
    /// Number of values in the table, including the values in nested tables.
    pub(super) size: usize,
    pub(super) depth: usize,
}

/// The result of `countryCode()` or a similar function. The value is symbolic, so that a comparison reveals which
/// location the script tests for.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Code {
    pub(super) attribute: Attribute,
    /// The text that the function returns if the GeoIP databases have no value.
    pub(super) unknown: &'static str,
    /// Whether the script converted the code to upper case. PowerDNS returns it in lower case.
    pub(super) is_upper_case: bool,
}

/// The answer of a record for one client group.
#[derive(Clone, Debug, Default, PartialEq)]
pub(in crate::powerdns) struct Picked {
    /// Item sets in failover order: the first set with a healthy item is used.
    pub(in crate::powerdns) sets: Vec<Vec<Item>>,
    pub(in crate::powerdns) selector: Selector,
    /// The answer while all items are down. `None` if some item has no health check.
    pub(in crate::powerdns) backup: Option<Backup>,
}

#[derive(Clone, Debug, PartialEq)]
pub(in crate::powerdns) struct Item {
    pub(in crate::powerdns) data: String,
    pub(in crate::powerdns) weight: u32,
    pub(in crate::powerdns) check: Option<Rc<Check>>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(in crate::powerdns) enum Selector {
    #[default]
    All,
    Random(u32),
    Hashed,
    Closest,
}

/// The `backupSelector` of a health check.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(in crate::powerdns) enum Backup {
    Empty,
    /// A number of items from the start. This is the result of indexing the list of all items.
    First(usize),
    Among(Selector),
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(in crate::powerdns) struct Check {
    /// Protocol of the health check: `tcp`, `http` or `https`.
    pub(in crate::powerdns) kind: String,
    pub(in crate::powerdns) host: Option<String>,
    pub(in crate::powerdns) port: Option<u16>,
    pub(in crate::powerdns) path: String,
    /// The host that `ifurlextup` probes instead of the item, with an optional port.
    pub(in crate::powerdns) probe: Option<String>,
    pub(in crate::powerdns) options: BTreeMap<String, String>,
    pub(in crate::powerdns) headers: Vec<String>,
}

impl Picked {
    /// Builds an answer without health checks.
    pub(in crate::powerdns) fn among(items: Vec<Item>, selector: Selector) -> Self {
        Self { sets: vec![items], selector, backup: None }
    }

    pub(in crate::powerdns) fn items(&self) -> impl Iterator<Item = &Item> {
        self.sets.iter().flatten()
    }

    /// Returns whether the answer depends on neither health checks nor chance.
    pub(in crate::powerdns) fn is_fixed(&self) -> bool {
        self.items().all(|item| item.check.is_none())
            && (self.selector == Selector::All || self.items().count() <= 1)
    }
}

impl Item {
    pub(in crate::powerdns) fn new(data: impl Into<String>, weight: u32) -> Self {
        Self { data: data.into(), weight, check: None }
    }
}

impl Value {
    pub(super) fn text(&self) -> Result<&str, String> {
        let reason = match self {
            Self::Text(text) => return Ok(text),
            Self::LaterItem(..) => {
                "it takes a later one of the addresses that are up, without those before it"
            }
            Self::Code(_) => "the location of the client is used as a string",
            Self::ClientAddress => "the variable bestwho is supported only in geoiplookup()",
            Self::Nil => "a value is missing, or a variable is not set",
            Self::Flag(_) | Self::Table(_) => "expected a string or a number",
            Self::PickedOne(_) | Self::PickedList(_) | Self::Length(_) | Self::Random(..) => {
                "it computes with the result of a health check or a random choice"
            }
        };
        Err(reason.to_owned())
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
