//! The continent and population centre of each country.

use crate::location::place::{Continent, Country, Place};
use crate::location::point::Point;
use std::collections::HashMap;
use std::sync::OnceLock;

/// Population-weighted centres and radii; see `data/README.md`.
const COUNTRIES: &str = include_str!("../../data/countries.csv");

/// Largest radius of a usable population centre. Beyond this radius, the centre is a poor estimate of a client's
/// location.
const MAX_CENTRE_RADIUS_KM: u16 = 2500;

/// Alternative country codes and names that the country table lacks, each with its ISO 3166-1 code.
const ALIASES: [(&str, &str); 34] = [
    ("UK", "GB"),
    ("EL", "GR"),
    ("Great Britain", "GB"),
    ("England", "GB"),
    ("Scotland", "GB"),
    ("Wales", "GB"),
    ("Holland", "NL"),
    ("UAE", "AE"),
    ("Korea", "KR"),
    ("Czech Republic", "CZ"),
    ("Turkey", "TR"),
    ("United States of America", "US"),
    ("Russian Federation", "RU"),
    ("Republic of Korea", "KR"),
    ("Korea, Republic of", "KR"),
    ("Korea, Democratic People's Republic of", "KP"),
    ("Viet Nam", "VN"),
    ("Syrian Arab Republic", "SY"),
    ("Iran, Islamic Republic of", "IR"),
    ("Lao People's Democratic Republic", "LA"),
    ("Moldova, Republic of", "MD"),
    ("Tanzania, United Republic of", "TZ"),
    ("Venezuela, Bolivarian Republic of", "VE"),
    ("Bolivia, Plurinational State of", "BO"),
    ("Taiwan, Province of China", "TW"),
    ("Brunei Darussalam", "BN"),
    ("Türkiye", "TR"),
    ("Côte d'Ivoire", "CI"),
    ("Congo, The Democratic Republic of the", "CD"),
    ("Congo", "CG"),
    ("Macau", "MO"),
    ("Palestine, State of", "PS"),
    ("Micronesia, Federated States of", "FM"),
    ("Holy See", "VA"),
];

struct Row {
    iso3: &'static str,
    name: &'static str,
    continent: Continent,
    centre: Option<(Point, u16)>,
}

/// Returns the country table, which is parsed on first use.
fn rows() -> &'static HashMap<Country, Row> {
    static ROWS: OnceLock<HashMap<Country, Row>> = OnceLock::new();
    ROWS.get_or_init(|| {
        let mut rows: HashMap<_, _> = COUNTRIES.lines().filter_map(parse_row).collect();
        // Add the uninhabited territories, which the table of population centres omits.
        for (country, continent) in [("AQ", "AN"), ("BV", "AN"), ("HM", "AN"), ("UM", "OC")] {
            if let (Ok(country), Ok(continent)) = (country.parse(), continent.parse()) {
                rows.entry(country).or_insert(Row { iso3: "", name: "", continent, centre: None });
            }
        }
        rows
    })
}

/// Parses a line of the form `iso2,iso3,name,continent,lat,lon,radius_km`. Only the name may contain commas.
fn parse_row(line: &'static str) -> Option<(Country, Row)> {
    let mut fields = line.splitn(3, ',');
    let (country, iso3) = (fields.next()?.parse().ok()?, fields.next()?);
    let name = fields.next()?.rsplitn(5, ',').last()?.trim_matches(['"', ' ']);
    let mut fields = line.rsplit(',');
    let radius_km: u16 = fields.next()?.parse().ok()?;
    let lon: f64 = fields.next()?.parse().ok()?;
    let lat: f64 = fields.next()?.parse().ok()?;
    let continent = fields.next()?.parse().ok()?;
    let centre = Point::from_degrees(lat, lon).filter(|_| radius_km <= MAX_CENTRE_RADIUS_KM);
    let centre = centre.map(|centre| (centre, radius_km));
    Some((country, Row { iso3, name, continent, centre }))
}

impl Country {
    /// Returns the location of the country, with its continent and population centre.
    #[must_use]
    pub fn place(self) -> Place {
        complete(&Place { country: Some(self), ..Place::default() })
    }

    /// Returns whether the code is assigned to a country, either by ISO 3166-1 or by GeoIP databases (XK for Kosovo).
    #[must_use]
    pub fn is_assigned(self) -> bool {
        rows().contains_key(&self)
    }

    /// Returns the country's English name, or `None` for a few uninhabited territories.
    #[must_use]
    pub fn name(self) -> Option<&'static str> {
        rows().get(&self).map(|row| row.name).filter(|name| !name.is_empty())
    }

    /// Returns the country's population centre, or `None` if the population is too spread out for a centre to be
    /// useful.
    #[must_use]
    pub fn centre(self) -> Option<Point> {
        rows().get(&self)?.centre.map(|(centre, _)| centre)
    }

    /// Parses an assigned country code in any letter case, falling back to [`meant_by`](Self::meant_by) for names and
    /// aliases.
    #[must_use]
    pub fn named(text: &str) -> Option<Self> {
        let code = text.to_ascii_uppercase().parse().ok();
        code.filter(|code: &Self| code.is_assigned()).or_else(|| Self::meant_by(text))
    }

    /// Looks up a country by its name, its three-letter code, or a common unofficial code such as `UK`.
    #[must_use]
    pub fn meant_by(text: &str) -> Option<Self> {
        let matches_text = |known: &str| !text.is_empty() && known.eq_ignore_ascii_case(text);
        if let Some((_, code)) = ALIASES.iter().find(|(alias, _)| matches_text(alias)) {
            return code.parse().ok();
        }
        rows()
            .iter()
            .find(|(_, row)| matches_text(row.iso3) || matches_text(row.name))
            .map(|(country, _)| *country)
    }
}

/// Returns one location for each country, with the country's continent and population centre.
#[must_use]
pub fn all() -> Vec<Place> {
    let mut countries: Vec<Country> = rows().keys().copied().collect();
    countries.sort_unstable();
    countries.into_iter().map(Country::place).collect()
}

/// Returns a copy of the location with missing fields filled in from the country table: the continent, and the
/// population centre if there are no coordinates.
pub(crate) fn complete(place: &Place) -> Place {
    let mut place = place.clone();
    if let Some(row) = place.country.and_then(|country| rows().get(&country)) {
        place.continent = place.continent.or(Some(row.continent));
        if let (None, Some((centre, radius_km))) = (place.location, row.centre) {
            place.location = Some(centre);
            place.radius_km = radius_km;
        }
    }
    if place.location.is_none() {
        place.radius_km = 0;
    }
    place
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_country_rows_parse() {
        assert_eq!(rows().len(), COUNTRIES.lines().count() - 1 + 4);
    }

    #[test]
    fn country_is_found_by_name_or_alias() {
        let code = |text: &str| Country::meant_by(text).map(|country| country.to_string());
        for (text, expected) in [
            ("UK", "GB"),
            ("uk", "GB"),
            ("Germany", "DE"),
            ("DEU", "DE"),
            ("usa", "US"),
            ("Korea", "KR"),
            ("Kosovo", "XK"),
        ] {
            assert_eq!(code(text).as_deref(), Some(expected), "{text}");
        }
        assert_eq!((code(""), code("Atlantis"), code("ZZ")), (None, None, None));
        let assigned = |text: &str| text.parse::<Country>().unwrap().is_assigned();
        assert!(assigned("de") && assigned("AQ") && assigned("XK"));
        assert!(!assigned("UK") && !assigned("ZZ") && !assigned("EU"));
        for (alias, iso_code) in ALIASES {
            assert!(assigned(iso_code), "{alias}");
        }
    }

    #[test]
    fn country_fills_only_missing_continent_and_coordinates() {
        let german = Place { country: "DE".parse().ok(), ..Place::default() };
        let complete_german = complete(&german);
        assert_eq!(complete_german.continent, Some(Continent::Europe));
        assert!(complete_german.location.is_some() && complete_german.radius_km > 100);
        let berlin = Place { location: Point::from_degrees(52.5, 13.4), radius_km: 9, ..german };
        assert_eq!(complete(&berlin).location, berlin.location);
        assert_eq!(complete(&berlin).radius_km, 9);
        let polar = complete(&Place { country: "AQ".parse().ok(), ..Place::default() });
        assert_eq!((polar.continent, polar.location), (Some(Continent::Antarctica), None));
        assert_eq!(complete(&Place::default()), Place::default());
    }
}
