//! Marks a field that was added to a stored struct: `#[serde(with = "optional")]`. Only other optional fields may
//! follow it.
//!
//! | encoding | default value | any other value |
//! |---|---|---|
//! | extensible | no bytes | the position of the field, then the value |
//! | postcard | no bytes | an error, so a released layout cannot lose the value silently |

use serde::de::{SeqAccess, Visitor};
use serde::ser::SerializeSeq as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::fmt;
use std::marker::PhantomData;

/// The type name by which the extensible encoding recognizes an optional field.
pub(super) const MARKER: &str = "$optional";

pub fn serialize<T, S>(value: &T, serializer: S) -> Result<S::Ok, S::Error>
where
    T: Serialize + Default + PartialEq,
    S: Serializer,
{
    match *value == T::default() {
        true => serializer.serialize_unit(),
        false => serializer.serialize_newtype_struct(MARKER, &Present(value)),
    }
}

pub fn deserialize<'de, T, D>(deserializer: D) -> Result<T, D::Error>
where
    T: Deserialize<'de> + Default,
    D: Deserializer<'de>,
{
    // Postcard reads this as an empty tuple.
    deserializer.deserialize_tuple_struct(MARKER, 0, OrDefault(PhantomData))
}

/// Serializes a value as a sequence of unknown length, which postcard refuses.
struct Present<'v, T>(&'v T);

impl<T: Serialize> Serialize for Present<'_, T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut sequence = serializer.serialize_seq(None)?;
        sequence.serialize_element(self.0)?;
        sequence.end()
    }
}

struct OrDefault<T>(PhantomData<T>);

impl<'de, T: Deserialize<'de> + Default> Visitor<'de> for OrDefault<T> {
    type Value = T;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an optional field")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut values: A) -> Result<T, A::Error> {
        Ok(values.next_element()?.unwrap_or_default())
    }
}
