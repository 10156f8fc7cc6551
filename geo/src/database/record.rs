//! Reads a place from a MaxMind DB record, in any of the schemas in use.
//!
//! Nested, as MaxMind and DB-IP write: `country.iso_code`, `location.latitude`, `subdivisions[0].iso_code`,
//! `city.names.en`. Flat, as IPinfo, ip-location-db and tables of IP2Location have it: `country_code`, `lat`,
//! `region_code`, `city_name`, with numbers as texts. Told apart by field, as the type in the metadata says nothing
//! of the schema.

use crate::location::place::{Country, Place};
use crate::location::point::Point;
use serde::de::{
    Deserialize, DeserializeSeed, Deserializer, Error, IgnoredAny, MapAccess, SeqAccess, Visitor,
};
use std::fmt;

/// Locations that may be off by more are the middle of a country, not a position.
const MAX_LOCATION_RADIUS_KM: f64 = 500.0;

/// A record, or a part of it: the fields that are understood, wherever they stand.
#[derive(Debug, Default)]
pub(crate) struct Record<'a> {
    /// The value itself, where it is a text.
    text: Option<&'a str>,
    /// The value itself, where it is a number.
    number: Option<f64>,
    /// `iso_code` or `code`.
    code: Option<&'a str>,
    /// `names.en`.
    name: Option<&'a str>,
    latitude: Option<f64>,
    longitude: Option<f64>,
    accuracy_radius: Option<f64>,
    asn: Option<f64>,
    continent: Option<&'a str>,
    country: Option<&'a str>,
    registered_country: Option<&'a str>,
    subdivision: Option<&'a str>,
    city: Option<&'a str>,
}

impl<'a> Record<'a> {
    /// The place that the record tells; the country and what derives from it as given.
    pub(crate) fn place(&self) -> Place {
        let country = |code: Option<&str>| {
            let code = code.filter(|c| !c.eq_ignore_ascii_case("ZZ"))?;
            // Tables of people's own making have names, or codes of three letters.
            code.parse().ok().or_else(|| Country::meant_by(code))
        };
        let radius = self.accuracy_radius.unwrap_or(0.0);
        let point = self.latitude.zip(self.longitude).filter(|_| radius <= MAX_LOCATION_RADIUS_KM);
        // No one lives at 0, 0: some writers put it where they know nothing.
        let point = point.filter(|point| *point != (0.0, 0.0));
        let location = point.and_then(|(lat, lon)| Point::from_degrees(lat, lon));
        // IP2Location writes a hyphen where it knows nothing.
        let city = self.city.filter(|name| !matches!(*name, "" | "-"));
        Place {
            continent: self.continent.and_then(|code| code.parse().ok()),
            country: country(self.country).or_else(|| country(self.registered_country)),
            subdivision: self.subdivision.and_then(|code| code.parse().ok()),
            city: city.map(Into::into),
            location,
            radius_km: if location.is_some() { radius as u16 } else { 0 },
            asn: self.asn.filter(|asn| *asn >= 1.0).map(|asn| asn as u32),
        }
    }

    /// Takes in one field, by its usual name.
    fn take(&mut self, field: Field, value: &Self) {
        match field {
            Field::Code => self.code = value.text,
            Field::Names => self.name = value.name,
            Field::English => self.name = value.text,
            Field::Latitude => self.latitude = value.number(),
            Field::Longitude => self.longitude = value.number(),
            Field::Radius => self.accuracy_radius = value.number(),
            Field::Asn => self.asn = value.asn_number().or(self.asn),
            Field::Network => self.asn = self.asn.or(value.asn),
            Field::Location => {
                let (latitude, longitude) = value.degrees();
                (self.latitude, self.longitude) = (latitude, longitude);
                self.accuracy_radius = value.accuracy_radius.or(self.accuracy_radius);
            }
            Field::Continent => self.continent = value.code_or_text(self.continent),
            Field::Country => self.country = value.code_or_text(self.country).or(value.text),
            Field::RegisteredCountry => self.registered_country = value.code,
            // Of these only codes are understood, of which the country may be a part: US-WA.
            Field::Subdivision => {
                let code = value.code.or(value.text);
                self.subdivision = code.map(|code| code.rsplit('-').next().unwrap_or(code));
            }
            Field::City => self.city = value.name.or(value.text),
        }
    }

    /// A number, as such or as text.
    fn number(&self) -> Option<f64> {
        // With a comma for the point, as half of the world writes it.
        self.number.or_else(|| self.text?.trim().replace(',', ".").parse().ok())
    }

    /// Latitude and longitude of a part of their own, or of a text as "52.37,4.89".
    fn degrees(&self) -> (Option<f64>, Option<f64>) {
        let pair = self.text.and_then(|text| text.split_once(','));
        let number = |text: &str| text.trim().parse().ok();
        match pair {
            Some((latitude, longitude)) => (number(latitude), number(longitude)),
            None => (self.latitude, self.longitude),
        }
    }

    /// The code of a nested part or of a flat field; `known` where this is no code, as a name
    /// beside a code.
    fn code_or_text(&self, known: Option<&'a str>) -> Option<&'a str> {
        self.code.or(self.text.filter(|text| text.len() == 2)).or(known)
    }

    /// An AS number, as 64496 or "AS64496".
    fn asn_number(&self) -> Option<f64> {
        let digits = self.text.map(|text| text.strip_prefix("AS").unwrap_or(text));
        self.number.or_else(|| digits.and_then(|text| text.parse::<u32>().ok()).map(f64::from))
    }
}

/// What a field says, whatever its name.
#[derive(Clone, Copy)]
enum Field {
    Code,
    Names,
    English,
    Latitude,
    Longitude,
    Radius,
    Asn,
    /// A part that holds an AS number among others.
    Network,
    Location,
    Continent,
    Country,
    RegisteredCountry,
    Subdivision,
    City,
}

impl Field {
    /// The field of that name; `None` if it says nothing of use.
    fn of(name: &str) -> Option<Self> {
        // Tables that were turned into such files keep the headings of their columns, as "Country Code".
        let is_usual = |b: u8| !b.is_ascii_uppercase() && !matches!(b, b' ' | b'-');
        if !name.bytes().all(is_usual) {
            let usual = name.trim().to_ascii_lowercase().replace([' ', '-'], "_");
            return Self::of_usual(&usual);
        }
        Self::of_usual(name)
    }

    fn of_usual(name: &str) -> Option<Self> {
        Some(match name {
            "iso_code" | "code" => Self::Code,
            "names" => Self::Names,
            "en" => Self::English,
            "latitude" | "lat" => Self::Latitude,
            "longitude" | "lng" | "lon" | "long" => Self::Longitude,
            "accuracy_radius" | "radius" => Self::Radius,
            "autonomous_system_number" | "asn" | "as_number" => Self::Asn,
            "traits" | "as" => Self::Network,
            "location" | "loc" => Self::Location,
            "continent" | "continent_code" => Self::Continent,
            "country" | "country_code" | "country_iso_code" => Self::Country,
            "registered_country" => Self::RegisteredCountry,
            "subdivisions"
            | "subdivision_code"
            | "region_code"
            | "state_code"
            | "subdivision_1_iso_code" => Self::Subdivision,
            "city" | "city_name" => Self::City,
            _ => return None,
        })
    }
}

impl<'de> Deserialize<'de> for Record<'de> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        RecordVisitor { levels: LEVELS }.deserialize(deserializer)
    }
}

/// Levels of nesting that are looked into: a record, `subdivisions`, its first element, `names`,
/// and the text of `en`. It bounds the stack, however deep a corrupt file nests.
const LEVELS: u8 = 5;

/// Takes any value, and keeps what is understood.
struct RecordVisitor {
    levels: u8,
}

impl RecordVisitor {
    fn inner(&self) -> Self {
        Self { levels: self.levels.saturating_sub(1) }
    }
}

impl<'de> DeserializeSeed<'de> for RecordVisitor {
    type Value = Record<'de>;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Record<'de>, D::Error> {
        if self.levels == 0 {
            return IgnoredAny::deserialize(deserializer).map(|_| Record::default());
        }
        deserializer.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for RecordVisitor {
    type Value = Record<'de>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a record of place data")
    }

    fn visit_borrowed_str<E>(self, text: &'de str) -> Result<Record<'de>, E> {
        Ok(Record { text: Some(text), ..Record::default() })
    }

    fn visit_str<E>(self, _: &str) -> Result<Record<'de>, E> {
        Ok(Record::default())
    }

    fn visit_bytes<E>(self, _: &[u8]) -> Result<Record<'de>, E> {
        Ok(Record::default())
    }

    fn visit_bool<E>(self, _: bool) -> Result<Record<'de>, E> {
        Ok(Record::default())
    }

    fn visit_f64<E: Error>(self, number: f64) -> Result<Record<'de>, E> {
        Ok(Record { number: Some(number), ..Record::default() })
    }

    fn visit_f32<E: Error>(self, number: f32) -> Result<Record<'de>, E> {
        self.visit_f64(f64::from(number))
    }

    fn visit_u64<E: Error>(self, number: u64) -> Result<Record<'de>, E> {
        self.visit_f64(number as f64)
    }

    fn visit_i64<E: Error>(self, number: i64) -> Result<Record<'de>, E> {
        self.visit_f64(number as f64)
    }

    fn visit_u128<E>(self, _: u128) -> Result<Record<'de>, E> {
        Ok(Record::default())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut values: A) -> Result<Record<'de>, A::Error> {
        // Of subdivisions the first is the widest: the one that ISO 3166-2 codes mean.
        let first = values.next_element_seed(self.inner())?.unwrap_or_default();
        while values.next_element::<IgnoredAny>()?.is_some() {}
        Ok(first)
    }

    fn visit_map<A: MapAccess<'de>>(self, mut fields: A) -> Result<Record<'de>, A::Error> {
        let mut record = Record::default();
        while let Some(key) = fields.next_key::<&str>()? {
            if let Some(field) = Field::of(key) {
                let value = fields.next_value_seed(self.inner())?;
                record.take(field, &value);
            } else {
                fields.next_value::<IgnoredAny>()?;
            }
        }
        Ok(record)
    }
}
