//! Locations of the regions of cloud and hosting providers. Each location is the centre of a metro area, not a
//! building.

use crate::write::slug;
use geo::Point;
use std::collections::HashMap;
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

/// The states and countries after which AWS names regions, with the cities of those regions.
const AREAS: &str = "virginia Ashburn,ohio Columbus,oregon Boardman,ireland Dublin";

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
    find_compact(&normalize(name))
}

/// Like [`find`], but for a name in lower case and without separators.
pub(crate) fn find_compact(name: &str) -> Option<&'static CloudRegion> {
    static BY_NAME: LazyLock<Index> = LazyLock::new(|| {
        let mut index = index(|region| {
            let code = (region.code.len() > 2).then(|| normalize(region.code));
            let with_provider = normalize(&format!("{}{}", region.provider, region.code));
            code.into_iter().chain([with_provider, normalize(region.city)]).collect()
        });
        for (code, city) in
            AIRPORTS.split(',').chain(AREAS.split(',')).filter_map(|pair| pair.split_once(' '))
        {
            index.extend(index.get(&normalize(city)).map(|region| (code.to_owned(), *region)));
        }
        index
    });
    BY_NAME.get(name).copied()
}

/// Looks up a region of AWS, Azure or Google Cloud by its code in lower case and without separators. AWS regions also
/// have short codes, such as `use1` and `apne1`.
pub(crate) fn find_code(code: &str) -> Option<&'static CloudRegion> {
    static BY_CODE: LazyLock<Index> = LazyLock::new(|| {
        index(|region| {
            match (region.provider, region.code.split('-').collect::<Vec<_>>().as_slice()) {
                ("aws", [area, direction, number]) => {
                    let initials = direction.replace("north", "N").replace("south", "S");
                    let initials =
                        initials.replace("east", "E").replace("west", "W").replace("central", "C");
                    vec![normalize(region.code), normalize(&format!("{area}{initials}{number}"))]
                }
                ("hetzner" | "ovh" | "equinix", _) => Vec::new(),
                _ => vec![normalize(region.code)],
            }
        })
    });
    BY_CODE.get(code).copied()
}

type Index = HashMap<String, &'static CloudRegion>;

/// Indexes all regions by their `keys`. If several regions have a key, the first one keeps it.
fn index(keys: impl Fn(&CloudRegion) -> Vec<String>) -> Index {
    let pairs = all()
        .iter()
        .rev()
        .flat_map(|region| keys(region).into_iter().map(move |key| (key, region)));
    pairs.collect()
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
        assert_eq!(city("Virginia"), city("us-east-1"));
        assert_eq!(city("sao paulo"), Some("São Paulo"));
        assert_eq!([city("de"), city(""), city("blue")], [None; 3]);
        for airport in AIRPORTS.split(',') {
            assert!(find(&airport[..3]).is_some(), "{airport}");
        }
    }
}
