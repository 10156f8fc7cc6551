//! Reads the extensible encoding.

use super::{END, Error, Result};
use crate::UnknownFormat;
use crate::formats::optional::MARKER;
use serde::de::value::U32Deserializer;
use serde::de::{DeserializeSeed, EnumAccess, MapAccess, SeqAccess, VariantAccess, Visitor};
use serde::{Deserialize, Deserializer};

/// Decodes one value from the start of `bytes`, and advances `bytes` past it.
pub(crate) fn take<'de, T: Deserialize<'de>>(
    bytes: &mut &'de [u8],
) -> std::result::Result<T, UnknownFormat> {
    let mut reader = Reader { rest: bytes, position: 0 };
    let value =
        T::deserialize(&mut reader).map_err(|error| UnknownFormat { message: error.0.into() })?;
    *bytes = reader.rest;
    Ok(value)
}

struct Reader<'de> {
    rest: &'de [u8],
    /// The position of the current field in its struct, from 1.
    position: usize,
}

impl<'de> Reader<'de> {
    fn byte(&mut self) -> Result<u8> {
        let Some((byte, rest)) = self.rest.split_first() else { return Err(ends_early()) };
        self.rest = rest;
        Ok(*byte)
    }

    fn varint(&mut self) -> Result<u64> {
        let (mut number, mut shift) = (0, 0);
        loop {
            let byte = self.byte()?;
            if shift == 63 && byte > 1 {
                return Err(Error::new("a number is too large"));
            }
            number |= u64::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Ok(number);
            }
            shift += 7;
        }
    }

    /// Reads the length of a string or collection. No stored element is empty, so the input limits the length.
    fn length(&mut self) -> Result<usize> {
        let length = self.varint()?;
        if length > self.rest.len() as u64 { Err(ends_early()) } else { Ok(length as usize) }
    }

    fn bytes(&mut self) -> Result<&'de [u8]> {
        let length = self.length()?;
        let (bytes, rest) = self.rest.split_at(length);
        self.rest = rest;
        Ok(bytes)
    }

    fn text(&mut self) -> Result<&'de str> {
        str::from_utf8(self.bytes()?).map_err(Error::new)
    }

    fn flag(&mut self) -> Result<bool> {
        match self.byte()? {
            0 => Ok(false),
            1 => Ok(true),
            _ => Err(Error::new("a flag is neither 0 nor 1")),
        }
    }

    fn as_in_postcard<T: Deserialize<'de>>(&mut self) -> Result<T> {
        let (value, rest) = postcard::take_from_bytes(self.rest).map_err(Error::new)?;
        self.rest = rest;
        Ok(value)
    }

    fn items(&mut self, count: usize) -> Items<'_, 'de> {
        Items { reader: self, count, taken: 0 }
    }

    fn fields<V: Visitor<'de>>(
        &mut self,
        name: &str,
        count: usize,
        visitor: V,
    ) -> Result<V::Value> {
        let value = visitor.visit_seq(self.items(count))?;
        match self.byte()? {
            END => Ok(value),
            position => Err(Error::new(format_args!("{name} has the unknown field {position}"))),
        }
    }
}

fn ends_early() -> Error {
    Error::new("the data ends early")
}

macro_rules! scalars {
    ($($($method:ident)+ => $visit:ident($read:ident);)+) => {$($(
        fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
            visitor.$visit(self.$read()?)
        }
    )+)+};
}

impl<'de> Deserializer<'de> for &mut Reader<'de> {
    type Error = Error;

    scalars! {
        deserialize_bool => visit_bool(flag);
        deserialize_u8 => visit_u8(byte);
        deserialize_u16 deserialize_u32 deserialize_u64 => visit_u64(varint);
        deserialize_u128 => visit_u128(as_in_postcard);
        deserialize_i8 => visit_i8(as_in_postcard);
        deserialize_i16 deserialize_i32 deserialize_i64 => visit_i64(as_in_postcard);
        deserialize_f32 => visit_f32(as_in_postcard);
        deserialize_f64 => visit_f64(as_in_postcard);
        deserialize_char => visit_char(as_in_postcard);
        deserialize_str deserialize_string => visit_borrowed_str(text);
        deserialize_bytes deserialize_byte_buf => visit_borrowed_bytes(bytes);
    }

    serde::forward_to_deserialize_any!(identifier ignored_any);

    fn is_human_readable(&self) -> bool {
        false
    }

    fn deserialize_any<V: Visitor<'de>>(self, _: V) -> Result<V::Value> {
        Err(Error::new("the encoding is not self-describing"))
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        if self.flag()? { visitor.visit_some(self) } else { visitor.visit_none() }
    }

    fn deserialize_unit<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        visitor.visit_unit()
    }

    fn deserialize_unit_struct<V: Visitor<'de>>(self, _: &str, visitor: V) -> Result<V::Value> {
        visitor.visit_unit()
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(self, _: &str, visitor: V) -> Result<V::Value> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        let count = self.length()?;
        visitor.visit_seq(self.items(count))
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        let count = self.length()?;
        visitor.visit_map(self.items(count))
    }

    fn deserialize_tuple<V: Visitor<'de>>(self, count: usize, visitor: V) -> Result<V::Value> {
        visitor.visit_seq(self.items(count))
    }

    fn deserialize_tuple_struct<V: Visitor<'de>>(
        self,
        name: &str,
        mut count: usize,
        visitor: V,
    ) -> Result<V::Value> {
        if let Some((next, rest)) = self.rest.split_first()
            && usize::from(*next) == self.position
            && name == MARKER
        {
            (self.rest, count) = (rest, 1);
        }
        visitor.visit_seq(self.items(count))
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        name: &str,
        fields: &[&str],
        visitor: V,
    ) -> Result<V::Value> {
        self.fields(name, fields.len(), visitor)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &str,
        _: &[&str],
        visitor: V,
    ) -> Result<V::Value> {
        visitor.visit_enum(self)
    }
}

/// The elements of a collection, or the fields of a struct.
struct Items<'r, 'de> {
    reader: &'r mut Reader<'de>,
    count: usize,
    taken: usize,
}

impl<'de> SeqAccess<'de> for Items<'_, 'de> {
    type Error = Error;

    fn next_element_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>> {
        if self.taken == self.count {
            return Ok(None);
        }
        self.taken += 1;
        self.reader.position = self.taken;
        Ok(Some(seed.deserialize(&mut *self.reader)?))
    }

    fn size_hint(&self) -> Option<usize> {
        Some(self.count - self.taken)
    }
}

impl<'de> MapAccess<'de> for Items<'_, 'de> {
    type Error = Error;

    fn next_key_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>> {
        self.next_element_seed(seed)
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value> {
        seed.deserialize(&mut *self.reader)
    }
}

impl<'de> EnumAccess<'de> for &mut Reader<'de> {
    type Error = Error;
    type Variant = Self;

    fn variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<(S::Value, Self)> {
        let index = u32::deserialize(&mut *self)?;
        Ok((seed.deserialize(U32Deserializer::<Error>::new(index))?, self))
    }
}

impl<'de> VariantAccess<'de> for &mut Reader<'de> {
    type Error = Error;

    fn unit_variant(self) -> Result {
        Ok(())
    }

    fn newtype_variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<S::Value> {
        seed.deserialize(self)
    }

    fn tuple_variant<V: Visitor<'de>>(self, count: usize, visitor: V) -> Result<V::Value> {
        self.fields("a variant", count, visitor)
    }

    fn struct_variant<V: Visitor<'de>>(self, fields: &[&str], visitor: V) -> Result<V::Value> {
        self.tuple_variant(fields.len(), visitor)
    }
}
