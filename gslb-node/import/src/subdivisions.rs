//! The states and provinces of some large countries: the ISO 3166-2 codes that GeoIP databases use, and the names that
//! BIG-IP uses.

use geo::{Country, Selector};

const STATES: [(&str, &str); 4] = [
    (
        "US",
        "AK Alaska,AL Alabama,AR Arkansas,AZ Arizona,CA California,CO Colorado,CT Connecticut,\
         DC District of Columbia,DE Delaware,FL Florida,GA Georgia,HI Hawaii,IA Iowa,ID Idaho,\
         IL Illinois,IN Indiana,KS Kansas,KY Kentucky,LA Louisiana,MA Massachusetts,MD Maryland,\
         ME Maine,MI Michigan,MN Minnesota,MO Missouri,MS Mississippi,MT Montana,\
         NC North Carolina,ND North Dakota,NE Nebraska,NH New Hampshire,NJ New Jersey,\
         NM New Mexico,NV Nevada,NY New York,OH Ohio,OK Oklahoma,OR Oregon,PA Pennsylvania,\
         RI Rhode Island,SC South Carolina,SD South Dakota,TN Tennessee,TX Texas,UT Utah,\
         VA Virginia,VT Vermont,WA Washington,WI Wisconsin,WV West Virginia,WY Wyoming",
    ),
    (
        "CA",
        "AB Alberta,BC British Columbia,MB Manitoba,NB New Brunswick,\
         NL Newfoundland and Labrador,NS Nova Scotia,NT Northwest Territories,NU Nunavut,\
         ON Ontario,PE Prince Edward Island,QC Quebec,SK Saskatchewan,YT Yukon",
    ),
    (
        "AU",
        "ACT Australian Capital Territory,NSW New South Wales,NT Northern Territory,\
         QLD Queensland,SA South Australia,TAS Tasmania,VIC Victoria,WA Western Australia",
    ),
    (
        "CN",
        "AH Anhui,BJ Beijing,CQ Chongqing,FJ Fujian,GD Guangdong,GS Gansu,GX Guangxi,GZ Guizhou,\
         HA Henan,HB Hubei,HE Hebei,HI Hainan,HL Heilongjiang,HN Hunan,JL Jilin,JS Jiangsu,\
         JX Jiangxi,LN Liaoning,NM Nei Mongol,NX Ningxia,QH Qinghai,SC Sichuan,SD Shandong,\
         SH Shanghai,SN Shaanxi,SX Shanxi,TJ Tianjin,XJ Xinjiang,XZ Xizang,YN Yunnan,\
         ZJ Zhejiang",
    ),
];

/// Returns the code and name of each state of a country. Returns nothing for a country that is not in the table.
fn states_of(country: Country) -> impl Iterator<Item = (&'static str, &'static str)> {
    let lists = STATES.into_iter().filter(move |(code, _)| *code == country.as_str());
    lists.flat_map(|(_, states)| states.split(',')).filter_map(|state| state.split_once(' '))
}

pub(crate) fn subdivisions_of(country: Country) -> impl Iterator<Item = Selector> {
    let codes = states_of(country).filter_map(|(code, _)| code.parse().ok());
    codes.map(move |code| Selector::Subdivision(country, code))
}

/// Parses a state such as `US/New York` into a location selector.
pub(crate) fn state(text: &str) -> Option<Selector> {
    let (country, name) = text.split_once('/')?;
    let country = Country::named(country)?;
    let (code, _) = states_of(country)
        .find(|(code, state_name)| state_name.eq_ignore_ascii_case(name) || *code == name)?;
    Some(Selector::Subdivision(country, code.parse().ok()?))
}
