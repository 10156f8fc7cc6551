//! Maps the state and province names that BIG-IP uses to the ISO 3166-2 codes that GeoIP databases use.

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

/// Parses a state such as `US/New York` into a location selector.
pub(super) fn state(text: &str) -> Option<Selector> {
    let (country, name) = text.split_once('/')?;
    let country = Country::named(country)?;
    let (_, states) = STATES.iter().find(|(country_code, _)| *country_code == country.as_str())?;
    let mut states = states.split(',').filter_map(|state| state.split_once(' '));
    let (code, _) =
        states.find(|(code, state_name)| state_name.eq_ignore_ascii_case(name) || *code == name)?;
    Some(Selector::Subdivision(country, code.parse().ok()?))
}
