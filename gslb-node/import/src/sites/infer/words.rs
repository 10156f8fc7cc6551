//! Finds the sites that labels and host names mention.

use crate::cloud::{self, CloudRegion};
use crate::draft::is_role;
use crate::write::slug;
use geo::{Continent, Country};
use gslb_model::DnsName;
use std::collections::{BTreeSet, HashMap};

/// Maximum number of words in the name of a site, as in `us-gov-east-1`.
const NAME_WORDS_MAX: usize = 4;
/// Maximum number of words that are read from one label.
const WORDS_MAX: usize = 32;
/// Words that name a site if a number or a letter follows, as in `dc2` and `site-b`.
const SITE_WORDS: [&str; 6] = ["dc", "site", "pop", "colo", "datacenter", "datacentre"];
/// Words for parts of the world, besides the codes of continents and the names of countries.
const TERRITORIES: &str = "africa amer america americas apac apj asia central east emea europe latam north oceania \
    pacific south west";

/// A site that a text names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Token {
    /// The identity of the site. `fra` and `Frankfurt` have the same key.
    pub(super) key: String,
    /// The name as the source spells it.
    pub(super) text: String,
    pub(super) kind: TokenKind,
    pub(super) known: Option<&'static CloudRegion>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum TokenKind {
    /// A data centre or cluster that the source declares.
    Declared,
    CloudRegion,
    /// A city, an airport code, or a numbered site such as `dc2`.
    Place,
}

impl Token {
    /// Builds the token for the name of a site in the source or in a site file.
    pub(super) fn declared(name: &str) -> Self {
        let compact = words(name).concat();
        let region = cloud_region(&compact);
        let known = cloud::find(name).or_else(|| region.as_ref()?.known);
        // Availability zones that the source declares separately are separate sites.
        if let Some(token) = region.filter(|token| token.key.replace('-', "") == compact) {
            return Self { text: name.to_owned(), ..token };
        }
        let lower_case = name.to_lowercase();
        let parts = lower_case.split(|c: char| !c.is_alphanumeric());
        let key = parts.filter(|part| !part.is_empty()).collect::<Vec<_>>().join("-");
        Self { key, text: name.to_owned(), kind: TokenKind::Declared, known }
    }

    /// Returns whether the token keeps its cluster apart from those of other such tokens.
    pub(super) fn is_strong(&self) -> bool {
        self.kind != TokenKind::Place
    }

    /// Returns whether the token names a country or a larger area, such as `EU` or `us-east`.
    pub(super) fn is_territory(&self) -> bool {
        let is_territory = |word: &str| {
            TERRITORIES.split(' ').any(|known| known == word)
                || word.parse::<Continent>().is_ok()
                || Country::named(word).is_some()
        };
        self.known.is_none() && (self.key.split('-').all(is_territory) || is_territory(&self.text))
    }

    pub(super) fn is_numbered(&self) -> bool {
        self.key.contains(|c: char| c.is_ascii_digit())
    }

    /// Returns whether both tokens name the same city, and do not number different sites in it.
    pub(super) fn agrees_with(&self, other: &Self) -> bool {
        self.known.zip(other.known).is_some_and(|(a, b)| a.city == b.city)
            && !(self.is_numbered() && other.is_numbered())
    }

    /// Returns whether both tokens name the same city and nothing more, like `fra` and `Frankfurt`.
    pub(super) fn is_synonym_of(&self, other: &Self) -> bool {
        self.agrees_with(other) && !self.is_numbered() && !other.is_numbered()
    }

    /// Returns the city of the site, or the key of a numbered site.
    pub(super) fn area(&self) -> Option<String> {
        let own = || (!self.is_strong()).then(|| self.key.clone());
        self.known.map(|known| known.city.to_owned()).or_else(own)
    }
}

pub(super) fn words(text: &str) -> Vec<String> {
    let slugged = slug(text);
    let all = slugged.split(['-', '_', '.']).filter(|word| !word.is_empty());
    all.take(WORDS_MAX).map(str::to_owned).collect()
}

/// Returns the words of a host name without its last two labels, which name the organisation.
pub(super) fn host_words(host: &DnsName) -> Vec<String> {
    let labels = host.labels().take(host.depth().saturating_sub(2));
    labels.flat_map(|label| words(&String::from_utf8_lossy(label))).take(WORDS_MAX).collect()
}

/// Returns the site that `words` mention: a cloud region, or else the first other site. `declared` holds the sites of
/// the source by key.
pub(super) fn find_token(words: &[String], declared: &HashMap<String, Token>) -> Option<Token> {
    let phrases = || {
        (0..words.len()).flat_map(|start| {
            (1..=NAME_WORDS_MAX).rev().filter_map(move |length| words.get(start..start + length))
        })
    };
    let other = |phrase: &[String]| {
        let text = phrase.join("-");
        let is_name = text.len() > 1 && phrase.iter().any(|word| is_distinctive(word));
        declared.get(&text).filter(|_| is_name).cloned().or_else(|| place(phrase))
    };
    let region = phrases().find_map(|phrase| cloud_region(&phrase.concat()));
    region.or_else(|| phrases().find_map(other))
}

/// Parses a cloud region without separators, such as `useast1`, or its availability zone, such as `useast1a`.
fn cloud_region(compact: &str) -> Option<Token> {
    let zone_of = compact.strip_suffix(|c: char| c.is_ascii_lowercase());
    let zone_of = zone_of.filter(|region| region.ends_with(|c: char| c.is_ascii_digit()));
    let known = cloud::find_code(zone_of.unwrap_or(compact))?;
    let key = known.code.to_lowercase();
    Some(Token { text: key.clone(), key, kind: TokenKind::CloudRegion, known: Some(known) })
}

fn place(phrase: &[String]) -> Option<Token> {
    let (compact, text) = (phrase.concat(), phrase.join("-"));
    let stem = compact.trim_end_matches(|c: char| c.is_ascii_digit());
    let number = compact.get(stem.len()..)?.trim_start_matches('0');
    let is_numbered_site = match phrase {
        [first, second] => SITE_WORDS.contains(&first.as_str()) && second.len() == 1,
        _ => false,
    };
    if is_numbered_site || (SITE_WORDS.contains(&stem) && !number.is_empty()) {
        let key = format!("{stem}{number}");
        return Some(Token { key, text, kind: TokenKind::Place, known: None });
    }
    // In `fra-2` the number counts servers, whereas `fra2` often is the second site in that city.
    if phrase.last()?.starts_with(|c: char| c.is_ascii_digit()) {
        return None;
    }
    let known = cloud::find_compact(&compact).or_else(|| cloud::find_compact(stem))?;
    let key = format!("{}{number}", known.city);
    Some(Token { key, text, kind: TokenKind::Place, known: Some(known) })
}

/// Returns whether a word is a role or a single letter, such as `p` for primary.
fn is_generic(word: &str) -> bool {
    is_role(word) || matches!(word.as_bytes(), [letter] if letter.is_ascii_alphabetic())
}

fn is_distinctive(word: &str) -> bool {
    !is_generic(word) && !word.bytes().all(|byte| byte.is_ascii_digit())
}

/// Returns the part of a label or host name that may name an unknown site, such as `eqiad` in `www-eqiad-backup`.
/// `common` holds the words that all alternatives of the steered name have.
pub(super) fn distinctive_part(words: &[String], common: &BTreeSet<&String>) -> Option<String> {
    let part = |keep: &dyn Fn(&String) -> bool| {
        let kept: Vec<&str> = words
            .iter()
            .filter(|word| !is_generic(word) && keep(word))
            .map(String::as_str)
            .collect();
        kept.iter().any(|word| is_distinctive(word)).then(|| kept.join("-"))
    };
    let is_number = |word: &String| word.bytes().all(|byte| byte.is_ascii_digit());
    part(&|word| !common.contains(word) && !is_number(word)).or_else(|| part(&|_| true))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_sites_in_labels_and_host_names() {
        let declared = HashMap::from([("eqiad".to_owned(), Token::declared("EQIAD"))]);
        let key = |text| find_token(&words(text), &declared).map(|token| token.key);
        for (text, expected) in [
            ("fra-app-17.us-east-1.elb", "us-east-1"),
            ("s3-website-eu-west-1", "eu-west-1"),
            ("api_us-east-1b", "us-east-1"),
            ("web-apne1", "ap-northeast-1"),
            ("shop.westeurope.cloudapp", "westeurope"),
            ("Frankfurt primary", "Frankfurt"),
            ("web-fra-2", "Frankfurt"),
            ("lb.fra02", "Frankfurt2"),
            ("São Paulo", "São Paulo"),
            ("DC-02", "dc2"),
            ("site_b", "siteb"),
            ("text-lb.eqiad", "eqiad"),
        ] {
            assert_eq!(key(text).as_deref(), Some(expected), "{text}");
        }
        assert_eq!([key("blue"), key("site"), key("europe"), key("")], [const { None }; 4]);
    }

    #[test]
    fn roles_and_common_words_name_no_site() {
        let shop = "shop".to_owned();
        let part = |text| distinctive_part(&words(text), &BTreeSet::from([&shop]));
        assert_eq!(part("shop-eqiad-backup-2").as_deref(), Some("eqiad"));
        assert_eq!(part("shop-2").as_deref(), Some("shop-2"));
        assert_eq!([part("primary"), part("web1-blue"), part("pool-2")], [const { None }; 3]);
    }
}
