//! Lenient JSON parsing, which accepts quoted numbers and booleans, and enum values in any letter case.
//!
//! It is used only after strict parsing has failed, so it never changes the meaning of valid input.

use gslb_model::document::input::{choice, flag, parse_integer};
use serde::de::value::{MapAccessDeserializer, MapDeserializer, SeqDeserializer};
use serde::de::{DeserializeOwned, Deserializer, Error as _, IntoDeserializer, Visitor};
use serde::forward_to_deserialize_any;
use serde_json::{Error, Value};

pub(crate) fn from_value<T: DeserializeOwned>(value: Value) -> Result<T, Error> {
    T::deserialize(Lenient(value))
}

/// Deserializer that converts a JSON value to the requested type where possible.
struct Lenient(Value);

impl IntoDeserializer<'_, Error> for Lenient {
    type Deserializer = Self;

    fn into_deserializer(self) -> Self {
        self
    }
}

macro_rules! numbers {
    ($($method:ident)*) => {$(
        fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
            match self.0.as_str().map(parse_integer) {
                Some(Ok(number)) => visitor.visit_i64(number),
                Some(Err(why)) if !why.is_empty() => Err(Error::custom(why)),
                _ => self.deserialize_any(visitor),
            }
        }
    )*};
}

impl<'de> Deserializer<'de> for Lenient {
    type Error = Error;

    numbers! {
        deserialize_u8 deserialize_u16 deserialize_u32 deserialize_u64
        deserialize_i8 deserialize_i16 deserialize_i32 deserialize_i64
    }

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        match self.0 {
            Value::Array(items) => {
                visitor.visit_seq(SeqDeserializer::new(items.into_iter().map(Lenient)))
            }
            Value::Object(fields) => {
                let fields = fields.into_iter().map(|(key, value)| (key, Self(value)));
                visitor.visit_map(MapDeserializer::new(fields))
            }
            scalar => scalar.deserialize_any(visitor),
        }
    }

    fn deserialize_bool<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        match self.0.as_str().and_then(flag) {
            Some(value) => visitor.visit_bool(value),
            None => self.deserialize_any(visitor),
        }
    }

    fn deserialize_str<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        match self.0 {
            Value::Number(number) => visitor.visit_string(number.to_string()),
            other => Self(other).deserialize_any(visitor),
        }
    }

    fn deserialize_string<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.deserialize_str(visitor)
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        if self.0.is_null() { visitor.visit_none() } else { visitor.visit_some(self) }
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        visitor: V,
    ) -> Result<V::Value, Error> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        name: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        match self.0 {
            Value::String(text) => {
                let known: Vec<(&str, &str)> = variants.iter().map(|word| (*word, *word)).collect();
                let word = choice(&text, &known).map_err(Error::custom)?;
                visitor.visit_enum(word.into_deserializer())
            }
            Value::Object(fields) => {
                let fields = fields.into_iter().map(|(key, value)| (key, Self(value)));
                let access = MapAccessDeserializer::new(MapDeserializer::new(fields));
                access.deserialize_enum(name, variants, visitor)
            }
            other => other.deserialize_enum(name, variants, visitor),
        }
    }

    forward_to_deserialize_any! {
        i128 u128 f32 f64 char bytes byte_buf unit unit_struct seq tuple tuple_struct map struct
        identifier ignored_any
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use gslb_api::{ChangeRequest, ConfigParams, OverrideRequest, OverrideWord};
    use serde_json::json;

    #[test]
    fn quoted_values_and_letter_case_are_accepted() {
        let request: OverrideRequest = from_value(json!({
            "target": 7, "pool": " WEB ", "kind": "Force-Down", "reason": "x", "for": "30 m", "permanent": "False"
        }))
        .unwrap();
        assert_eq!((request.target.as_str(), request.kind), ("7", OverrideWord::ForceDown));
        assert_eq!((request.pool.unwrap().as_str(), request.permanent), ("web", false));
        let request: ChangeRequest =
            from_value(json!({ "weight": { "region": "FRA", "weight": "20" } })).unwrap();
        let ChangeRequest::Weight(request) = request else { panic!("{request:?}") };
        assert_eq!((request.region.as_str(), request.weight), ("fra", Some(20)));
        let params: ConfigParams = from_value(json!({ "dry_run": "TRUE" })).unwrap();
        assert!(params.dry_run && !params.plan);
    }

    #[test]
    fn ambiguous_or_invalid_values_are_rejected() {
        let refused = |weight: Value| {
            let request = json!({ "weight": { "region": "fra", "weight": weight } });
            from_value::<ChangeRequest>(request).unwrap_err().to_string()
        };
        assert!(refused(json!("50.000")).contains("could mean"));
        assert!(refused(json!("99999")).contains("99999"));
        assert!(refused(json!([1])).contains("sequence"));
        let request = json!({ "target": "fra", "kind": "pause", "reason": "x" });
        let error = from_value::<OverrideRequest>(request).unwrap_err().to_string();
        assert!(error.contains("\"force_up\", \"force_down\" or \"drain\""), "{error}");
    }
}
