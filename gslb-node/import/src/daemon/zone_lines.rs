//! Reads zone files that contain server-specific record types, such as DYNA and LUA.
//!
//! Lines with those types are returned to the importer of the format. All other lines are parsed as `apply` parses zone
//! files. A record that `apply` would reject is left out.

use super::zone_tokens::{absolute, parse_seconds, take_tokens, txt_strings};
use super::{Position, Sources};
use crate::Draft;
use gslb_model::zone::read::{ZoneText, read_all};
use gslb_model::{DnsName, Fault};
use std::fmt::Write as _;

pub(crate) struct Dialect {
    pub(crate) dynamic_types: &'static [&'static str],
    /// Default TTL until the first `$TTL` directive, in seconds.
    pub(crate) ttl: u32,
    /// Whether a record without a TTL inherits the last explicit TTL when there is no `$TTL` directive.
    pub(crate) keeps_last_ttl: bool,
}

#[derive(Debug)]
pub(crate) struct DynamicLine {
    pub(crate) at: Position,
    pub(crate) owner: DnsName,
    pub(crate) ttl: u32,
    /// Minimum TTL, from the `MAX/MIN` TTL syntax of gdnsd.
    pub(crate) ttl_min: Option<u32>,
    pub(crate) rtype: &'static str,
    /// Tokens of the record data, with their quotes and escapes intact.
    pub(crate) words: Vec<String>,
}

/// Parser state that an included file inherits. Changes made by the included file do not affect the including file.
#[derive(Clone)]
struct Context {
    origin: DnsName,
    owner: DnsName,
    ttl: u32,
    has_ttl_directive: bool,
}

struct Reader<'r> {
    dialect: &'r Dialect,
    sources: &'r Sources<'r>,
    /// The zone apex. Set to the owner of the SOA record once that record has been read.
    apex: DnsName,
    has_soa: bool,
    /// Position and text of each static record. Each text has exactly two lines: `$ORIGIN` and the record. When the
    /// texts are parsed together, the line number of an error therefore identifies the record.
    records: Vec<(Position, String)>,
    dynamic: Vec<DynamicLine>,
}

/// Adds the static records of a zone file to the draft. Returns the apex, which may differ from `origin`, and the lines
/// with dynamic record types.
pub(crate) fn read_zone(
    path: &str,
    origin: &DnsName,
    dialect: &Dialect,
    sources: &Sources<'_>,
    draft: &mut Draft,
) -> Result<(DnsName, Vec<DynamicLine>), Fault> {
    let (records, dynamic) = Default::default();
    let mut reader =
        Reader { dialect, sources, apex: origin.clone(), has_soa: false, records, dynamic };
    let (origin, owner) = (origin.clone(), origin.clone());
    reader.read_file(
        path,
        None,
        Context { origin, owner, ttl: dialect.ttl, has_ttl_directive: false },
    )?;
    let Reader { apex, has_soa, mut records, dynamic, .. } = reader;
    if !has_soa {
        return Err(crate::input::error_in(
            path,
            None,
            "it has no SOA record: specify only complete zone files, not the files that they include",
        ));
    }
    loop {
        let text: String = records.iter().map(|(_, text)| text.as_str()).collect();
        let sources = &|_: &str| Err(String::new());
        let index =
            |diagnostic: &Fault| (diagnostic.line.unwrap_or(1).saturating_sub(1) / 2) as usize;
        // Parse with a copy of the `$GENERATE` budget. Parsing is repeated after errors, and only the successful
        // attempt must count against the budget.
        let mut budget = draft.generate_budget.clone();
        let text = ZoneText { bytes: text.as_bytes(), file: None, sources };
        let errors = match read_all(&apex, &text, &mut budget) {
            Ok(mut read) => {
                draft.generate_budget = budget;
                for warning in std::mem::take(&mut read.warnings) {
                    let Some((at, _)) = records.get(index(&warning)) else { continue };
                    draft.left_out(&at.origin(format!("zone {apex}")), warning.message);
                }
                draft.add_zone(read, Some(path));
                return Ok((apex, dynamic));
            }
            Err(errors) => errors.0,
        };
        let mut has_changed = false;
        for error in &errors {
            let Some((at, text)) = records.get_mut(index(error)) else { continue };
            has_changed |= std::mem::replace(text, "\n\n".to_owned()).len() > 2;
            draft.left_out(&at.origin(format!("a record of {apex}")), &error.message);
        }
        if !has_changed || errors.len() >= gslb_model::limits::DIAGNOSTICS_MAX {
            let Some(first) = errors.first() else {
                return Err(Position::start_of(path).error("cannot read this zone"));
            };
            let at =
                records.get(index(first)).map_or(Position::start_of(path), |(at, _)| at.clone());
            return Err(at.error(format!(
                "{}. There are too many invalid records to leave them out: correct the file",
                first.message
            )));
        }
    }
}

impl Reader<'_> {
    fn read_file(
        &mut self,
        path: &str,
        from: Option<&Position>,
        mut context: Context,
    ) -> Result<(), Fault> {
        let first_origin = context.origin.clone();
        self.sources.with_file(path, from, |mut rest| {
            let mut at = Position::start_of(path);
            while !rest.is_empty() {
                let before = rest;
                let words = take_tokens(&mut rest).map_err(|reason| at.error(reason))?;
                let words: Vec<String> = words
                    .iter()
                    .map(|word| self.expand_abbreviations(word, &first_origin))
                    .collect();
                match words.split_first() {
                    None => {}
                    Some(_) if before.starts_with([' ', '\t']) => {
                        self.record(&at, &words, &mut context)
                    }
                    Some((first, _)) if first.starts_with('$') => {
                        self.directive(&at, &words, &mut context)?;
                    }
                    Some((owner, words)) => {
                        context.owner =
                            absolute(owner, &context.origin).map_err(|reason| at.error(reason))?;
                        self.record(&at, words, &mut context);
                    }
                }
                at.line += before.split_at(before.len() - rest.len()).0.matches('\n').count();
            }
            Ok(())
        })
    }

    /// Expands two gdnsd abbreviations in a token: `@Z` to the zone apex, and `@F` to the initial origin of the file.
    fn expand_abbreviations(&self, word: &str, first_origin: &DnsName) -> String {
        for (abbreviation, name) in [("@Z", &self.apex), ("@F", first_origin)] {
            match word.strip_suffix(abbreviation) {
                Some(start) if start.is_empty() || start.ends_with('.') => {
                    return format!("{start}{name}");
                }
                _ => {}
            }
        }
        word.replace('\n', "\\010")
    }

    fn directive(
        &mut self,
        at: &Position,
        words: &[String],
        context: &mut Context,
    ) -> Result<(), Fault> {
        let word = |position: usize| words.get(position).map_or("", String::as_str);
        let name = |word| absolute(word, &context.origin).map_err(|reason| at.error(reason));
        match word(0).to_ascii_uppercase().as_str() {
            "$ORIGIN" => context.origin = name(word(1))?,
            "$TTL" => {
                context.ttl = parse_seconds(word(1))
                    .ok_or_else(|| at.error("$TTL requires a number of seconds"))?;
                context.has_ttl_directive = true;
            }
            "$INCLUDE" => {
                let origin = name(words.get(2).map_or("@", String::as_str))?;
                let path = self.sources.locate(&at.file, word(1).trim_matches('"'));
                self.read_file(&path, Some(at), Context { origin, ..context.clone() })?;
            }
            _ => {
                self.records.push((at.clone(), format!("$TTL {}\n\n", context.ttl)));
                let text = format!("$ORIGIN {}\n{}\n", context.origin, words.join(" "));
                self.records.push((at.clone(), text));
            }
        }
        Ok(())
    }

    /// Reads one record. `words` are the tokens that follow the owner name.
    fn record(&mut self, at: &Position, mut words: &[String], context: &mut Context) {
        let (mut ttl, mut ttl_min) = (context.ttl, None);
        while let Some((word, rest)) = words.split_first() {
            let (max, min) = word.split_once('/').unwrap_or((word, ""));
            match parse_seconds(max) {
                Some(stated) => (ttl, ttl_min) = (stated, parse_seconds(min)),
                None if word.eq_ignore_ascii_case("IN") => {}
                None => break,
            }
            words = rest;
        }
        if self.dialect.keeps_last_ttl && !context.has_ttl_directive {
            context.ttl = ttl;
        }
        let (word, data) =
            words.split_first().map_or(("", words), |split| (split.0.as_str(), split.1));
        let (at, owner) = (at.clone(), context.owner.clone());
        let is_type = |rtype: &str| word.eq_ignore_ascii_case(rtype);
        if let Some(rtype) = self.dialect.dynamic_types.iter().find(|rtype| is_type(rtype)) {
            let words = data.to_vec();
            return self.dynamic.push(DynamicLine { at, owner, ttl, ttl_min, rtype, words });
        }
        if is_type("SOA") && !std::mem::replace(&mut self.has_soa, true) {
            self.apex = owner.clone();
        }
        let mut text = format!("$ORIGIN {}\n{owner} {ttl} {word}", context.origin);
        for word in data {
            let _ = match is_type("TXT") && word.starts_with('"') {
                true => write!(text, " {}", txt_strings(word)),
                false => write!(text, " {word}"),
            };
        }
        self.records.push((at, text + "\n"));
    }
}
