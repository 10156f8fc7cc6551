//! Writes the extensible encoding.

use super::{END, Error, Result};
use crate::formats::optional::MARKER;
use serde::Serialize;
use serde::ser::{self, Serializer};

/// Appends the encoding of `value` to `bytes`. Equal values produce equal bytes.
pub(crate) fn append<T: Serialize>(value: &T, bytes: &mut Vec<u8>) {
    #[expect(
        clippy::expect_used,
        reason = "only sequences without a length fail, and no stored type has one"
    )]
    value.serialize(Writer::new(bytes)).expect("every stored type has a binary form");
}

struct Writer<'b> {
    bytes: &'b mut Vec<u8>,
    /// The position of the current field in its struct, from 1. It is 0 for other values.
    position: u8,
    is_optional: bool,
}

impl<'b> Writer<'b> {
    fn new(bytes: &'b mut Vec<u8>) -> Self {
        Self { bytes, position: 0, is_optional: false }
    }

    /// Writes a length or a variant index as a varint, and returns the writer for the content.
    fn after(self, mut number: u64) -> Self {
        while number >= 0x80 {
            self.bytes.push(number as u8 | 0x80);
            number >>= 7;
        }
        self.bytes.push(number as u8);
        Self::new(self.bytes)
    }

    fn field<T: Serialize + ?Sized>(&mut self, value: &T) -> Result {
        self.position += 1;
        value.serialize(Writer { position: self.position, ..Writer::new(self.bytes) })
    }
}

macro_rules! as_in_postcard {
    ($($method:ident: $type:ty),+) => {$(
        fn $method(self, value: $type) -> Result {
            postcard::serialize_with_flavor(&value, self.bytes).map_err(Error::new)
        }
    )+};
}

macro_rules! varints {
    ($($method:ident: $type:ty),+) => {$(
        fn $method(self, value: $type) -> Result {
            self.after(value.into()).serialize_unit()
        }
    )+};
}

impl Serializer for Writer<'_> {
    type Ok = ();
    type Error = Error;
    type SerializeSeq = Self;
    type SerializeTuple = Self;
    type SerializeTupleStruct = Self;
    type SerializeTupleVariant = Self;
    type SerializeMap = Self;
    type SerializeStruct = Self;
    type SerializeStructVariant = Self;

    varints!(serialize_bool: bool, serialize_u16: u16, serialize_u32: u32, serialize_u64: u64);
    as_in_postcard!(serialize_i8: i8, serialize_i16: i16, serialize_i32: i32, serialize_i64: i64);
    as_in_postcard!(serialize_u128: u128, serialize_f32: f32, serialize_f64: f64, serialize_char: char);

    fn is_human_readable(&self) -> bool {
        false
    }

    fn serialize_u8(self, value: u8) -> Result {
        self.bytes.push(value);
        Ok(())
    }

    fn serialize_bytes(self, value: &[u8]) -> Result {
        self.after(value.len() as u64).bytes.extend_from_slice(value);
        Ok(())
    }

    fn serialize_str(self, value: &str) -> Result {
        self.serialize_bytes(value.as_bytes())
    }

    fn serialize_none(self) -> Result {
        self.serialize_u8(0)
    }

    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> Result {
        value.serialize(self.after(1))
    }

    fn serialize_unit(self) -> Result {
        Ok(())
    }

    fn serialize_unit_struct(self, _: &str) -> Result {
        Ok(())
    }

    fn serialize_unit_variant(self, _: &str, index: u32, _: &str) -> Result {
        self.serialize_u32(index)
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(self, name: &str, value: &T) -> Result {
        value.serialize(Self { is_optional: name == MARKER && self.position > 0, ..self })
    }

    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        _: &str,
        index: u32,
        _: &str,
        value: &T,
    ) -> Result {
        value.serialize(self.after(index.into()))
    }

    fn serialize_seq(self, length: Option<usize>) -> Result<Self> {
        match (length, self.position) {
            (Some(length), _) => Ok(self.after(length as u64)),
            (None, position) if self.is_optional => Ok(self.after(position.into())),
            (None, _) => Err(Error::new("a sequence has no length")),
        }
    }

    fn serialize_map(self, length: Option<usize>) -> Result<Self> {
        self.serialize_seq(length)
    }

    fn serialize_tuple(self, _: usize) -> Result<Self> {
        Ok(self)
    }

    fn serialize_tuple_struct(self, _: &str, _: usize) -> Result<Self> {
        Ok(self)
    }

    fn serialize_struct(self, _: &str, _: usize) -> Result<Self> {
        Ok(Self::new(self.bytes))
    }

    fn serialize_tuple_variant(self, _: &str, index: u32, _: &str, _: usize) -> Result<Self> {
        Ok(self.after(index.into()))
    }

    fn serialize_struct_variant(self, _: &str, index: u32, _: &str, _: usize) -> Result<Self> {
        Ok(self.after(index.into()))
    }
}

macro_rules! sequences {
    ($($kind:ident: $($method:ident)+;)+) => {$(
        impl ser::$kind for Writer<'_> {
            type Ok = ();
            type Error = Error;

            $(fn $method<T: Serialize + ?Sized>(&mut self, value: &T) -> Result {
                value.serialize(Writer::new(self.bytes))
            })+

            fn end(self) -> Result {
                Ok(())
            }
        }
    )+};
}

sequences! {
    SerializeSeq: serialize_element;
    SerializeTuple: serialize_element;
    SerializeTupleStruct: serialize_field;
    SerializeMap: serialize_key serialize_value;
}

macro_rules! structs {
    ($($kind:ident($($name:ty)?)),+) => {$(
        impl ser::$kind for Writer<'_> {
            type Ok = ();
            type Error = Error;

            fn serialize_field<T: Serialize + ?Sized>(&mut self, $(_: $name,)? value: &T) -> Result {
                self.field(value)
            }

            // An optional field that JSON omits still has its position.
            $(fn skip_field(&mut self, _: $name) -> Result {
                self.position += 1;
                Ok(())
            })?

            fn end(self) -> Result {
                self.serialize_u8(END)
            }
        }
    )+};
}

structs!(SerializeStruct(&str), SerializeStructVariant(&str), SerializeTupleVariant());
