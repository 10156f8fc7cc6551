//! Locations of the regions of cloud and hosting providers. Each location is the centre of a metro area, not a
//! building.

use crate::write::slug;
use geo::Point;
use std::sync::LazyLock;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CloudRegion {
    pub provider: &'static str,
    pub code: &'static str,
    pub city: &'static str,
    pub country: &'static str,
    pub location: Point,
}

static ALL: LazyLock<Vec<CloudRegion>> =
    LazyLock::new(|| include_str!("../data/regions.csv").lines().filter_map(parse_row).collect());

/// Airport codes with their cities. Operators often name their sites after the nearest airport.
const AIRPORTS: &str = "ams Amsterdam,arn Stockholm,atl Atlanta,bom Mumbai,cdg Paris,cpt Cape Town,den Denver,dfw Dallas,\
    dub Dublin,dxb Dubai,ewr New York,fra Frankfurt,gru São Paulo,hel Helsinki,hkg Hong Kong,iad Ashburn,icn Seoul,\
    jfk New York,jnb Johannesburg,kix Osaka,lax Los Angeles,lhr London,lon London,mad Madrid,mel Melbourne,mia Miami,\
    muc Munich,mxp Milan,nrt Tokyo,nyc New York,ord Chicago,phx Phoenix,sea Seattle,sfo San Francisco,sjc San Jose,\
    tyo Tokyo,yul Montreal,yyz Toronto,zrh Zurich";

fn parse_row(line: &'static str) -> Option<CloudRegion> {
    let cells: Vec<&str> = line.split(',').collect();
    let [provider, code, city, country, lat, lon] = cells[..] else { return None };
    let location = Point::from_degrees(lat.parse().ok()?, lon.parse().ok()?)?;
    Some(CloudRegion { provider, code, city, country, location })
}

pub fn all() -> &'static [CloudRegion] {
    &ALL
}

/// Looks up a cloud region by a name such as `eu-central-1`, `West Europe`, `equinix:fr`, `Frankfurt` or `fra`.
///
/// Two-letter region codes must be prefixed with their provider, because they look like country codes.
pub fn find(name: &str) -> Option<&'static CloudRegion> {
    static KEYS: LazyLock<Vec<[String; 3]>> = LazyLock::new(|| {
        let keys = |region: &CloudRegion| {
            let code = if region.code.len() > 2 { normalize(region.code) } else { String::new() };
            [
                code,
                normalize(&format!("{}{}", region.provider, region.code)),
                normalize(region.city),
            ]
        };
        all().iter().map(keys).collect()
    });
    let name = normalize(name);
    let mut airports = AIRPORTS.split(',').filter_map(|pair| pair.split_once(' '));
    let name = airports.find(|(code, _)| *code == name).map_or(name, |(_, city)| normalize(city));
    let index = KEYS.iter().position(|keys| !name.is_empty() && keys.contains(&name))?;
    all().get(index)
}

fn normalize(text: &str) -> String {
    slug(text).replace(['-', '_', '.'], "")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_regions_by_common_names() {
        assert_eq!(all().len(), include_str!("../data/regions.csv").lines().count() - 1);
        let city = |name| find(name).map(|found| found.city);
        for name in ["eu-central-1", "EU_CENTRAL_1", "Germany West Central", "equinix:FR", "fra"] {
            assert_eq!(city(name), Some("Frankfurt"), "{name}");
        }
        assert_eq!(city("sao paulo"), Some("São Paulo"));
        assert_eq!([city("de"), city(""), city("blue")], [None; 3]);
        for airport in AIRPORTS.split(',') {
            assert!(find(&airport[..3]).is_some(), "{airport}");
        }
    }
}
