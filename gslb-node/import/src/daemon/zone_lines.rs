//! Reads a zone file and its includes by the rules of gdnsd, Knot or PowerDNS.
//!
//! Lines with server-specific record types, such as DYNA and LUA, are returned to the importer of the format. All other
//! lines are converted to BIND's syntax.

use super::dialect::bind_template;
use super::zone_records::StaticRecords;
use super::zone_tokens::{absolute, take_tokens, unescaped, unquoted, zone_text};
use super::{Dialect, Position, Sources};
use crate::Draft;
use crate::input::error_in;
use gslb_model::{DnsName, Fault};

/// The gdnsd record types whose data has names. NAPTR data has a name only in its last field.
const NAME_TYPES: [&str; 7] = ["CNAME", "MX", "NAPTR", "NS", "PTR", "SOA", "SRV"];

#[derive(Debug)]
pub(crate) struct DynamicLine {
    pub(crate) at: Position,
    pub(crate) owner: DnsName,
    pub(crate) ttl: u32,
    /// Minimum TTL, from the `MAX/MIN` TTL syntax of gdnsd.
    pub(crate) ttl_min: u32,
    pub(crate) rtype: &'static str,
    /// Tokens of the record data, with their quotes and escapes intact.
    pub(crate) words: Vec<String>,
}

/// Parser state that carries over from one entry to the next.
#[derive(Clone)]
struct Context {
    origin: DnsName,
    /// The origin at the start of the current file.
    file_origin: DnsName,
    owner: DnsName,
    ttl: u32,
    has_ttl_directive: bool,
}

/// The fields of a record that follow its owner.
struct Fields<'w> {
    ttl: u32,
    ttl_min: Option<u32>,
    /// The record type, in upper case.
    rtype: String,
    data: &'w [&'w str],
}

struct Reader<'r> {
    dialect: &'r Dialect,
    sources: &'r Sources<'r>,
    draft: &'r mut Draft,
    /// The main file of the zone.
    path: &'r str,
    /// The zone apex. Set to the owner of the SOA record once that record has been read.
    apex: DnsName,
    has_soa: bool,
    records: StaticRecords,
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
    let apex = origin.clone();
    let mut reader =
        Reader { dialect, sources, draft, path, apex, has_soa: false, records, dynamic };
    let mut context = Context {
        origin: origin.clone(),
        file_origin: origin.clone(),
        owner: origin.clone(),
        ttl: dialect.default_ttl(),
        has_ttl_directive: false,
    };
    reader.read_file(path, None, &mut context)?;
    let Reader { draft, apex, has_soa, records, dynamic, .. } = reader;
    if !has_soa {
        let message = "it has no SOA record: specify only complete zone files, not the files that they include";
        return Err(error_in(path, None, message));
    }
    records.add_to(draft, &apex, path)?;
    Ok((apex, dynamic))
}

impl Reader<'_> {
    fn read_file(
        &mut self,
        path: &str,
        from: Option<&Position>,
        context: &mut Context,
    ) -> Result<(), Fault> {
        self.sources.with_bytes(path, from, |bytes| {
            let text = zone_text(bytes);
            let mut rest = text.as_str();
            let mut at = Position::start_of(path);
            while !rest.is_empty() {
                let before = rest;
                let words = take_tokens(&mut rest).map_err(|reason| at.error(reason))?;
                let entry = before.split_at(before.len() - rest.len()).0;
                match words.split_first() {
                    None => {}
                    Some(_) if entry.starts_with([' ', '\t']) => {
                        self.record(&at, entry, &words, context);
                    }
                    Some((first, _)) if first.starts_with('$') => {
                        self.directive(&at, entry, &words, context)?;
                    }
                    Some((owner, words)) => {
                        context.owner =
                            self.name(owner, context).map_err(|reason| at.error(reason))?;
                        self.record(&at, entry, words, context);
                    }
                }
                at.line += entry.matches('\n').count();
            }
            Ok(())
        })
    }

    /// Parses an owner or an origin, which may be in quotes.
    fn name(&self, word: &str, context: &Context) -> Result<DnsName, String> {
        let word = unquoted(word).replace("\\ ", " ").replace(' ', "\\032");
        absolute(&self.expand_abbreviation(&word, context).unwrap_or(word), &context.origin)
    }

    /// Expands the last label of a gdnsd name: `@Z` to the zone apex, and `@F` to the initial origin of the file.
    /// Returns `None` if the name has no such label.
    fn expand_abbreviation(&self, word: &str, context: &Context) -> Option<String> {
        let (start, last) = word.split_at_checked(word.len().checked_sub(2)?)?;
        let name = match (self.dialect, last) {
            (Dialect::Gdnsd(_), "@Z" | "@z") => &self.apex,
            (Dialect::Gdnsd(_), "@F" | "@f") => &context.file_origin,
            _ => return None,
        };
        (start.is_empty() || start.ends_with('.')).then(|| format!("{start}{name}"))
    }

    fn directive(
        &mut self,
        at: &Position,
        entry: &str,
        words: &[&str],
        context: &mut Context,
    ) -> Result<(), Fault> {
        let word = |position: usize| words.get(position).copied().unwrap_or_default();
        let is_powerdns = self.dialect.is_powerdns();
        match word(0).to_ascii_uppercase().as_str() {
            "$ORIGIN" => {
                // PowerDNS reads every origin as an absolute name, even without a final dot.
                let origin = match is_powerdns {
                    true => absolute(word(1), &DnsName::root()),
                    false => self.name(word(1), context),
                };
                context.origin = origin.map_err(|reason| at.error(reason))?;
            }
            "$TTL" => {
                let ttl = self.dialect.number(word(1));
                context.ttl = ttl.ok_or_else(|| at.error("$TTL requires a number of seconds"))?;
                context.has_ttl_directive = true;
            }
            "$INCLUDE" => self.include(at, word(1), words.get(2).copied(), context)?,
            "$GENERATE" if is_powerdns => self.generate(at, entry, words, context),
            _ => {
                self.records.push(at, &context.origin, &format!("$TTL {}", context.ttl));
                self.records.push(at, &context.origin, &words.join(" ").replace('\n', "\\010"));
            }
        }
        Ok(())
    }

    fn include(
        &mut self,
        at: &Position,
        file: &str,
        origin: Option<&str>,
        context: &mut Context,
    ) -> Result<(), Fault> {
        let (sources, file) = (self.sources, unescaped(unquoted(file)));
        let Dialect::PowerDns { directory } = self.dialect else {
            // In gdnsd and Knot, the included file cannot change the origin, owner or TTL of the including file.
            let origin = self.name(origin.unwrap_or("@"), context);
            let origin = origin.map_err(|reason| at.error(reason))?;
            let (file_origin, owner) = (origin.clone(), self.apex.clone());
            let mut inner = Context { origin, file_origin, owner, ..context.clone() };
            return self.read_file(&sources.locate(&at.file, &file), Some(at), &mut inner);
        };
        // PowerDNS ignores the origin of the directive, and reads the file as if its text stood in place of this line.
        // Without a `directory`, the path is relative to the working directory of the server, which is not known.
        let bases = [directory.as_deref(), Some(self.path), Some(&*at.file), Some(sources.main())];
        let mut paths = bases.into_iter().flatten().map(|base| sources.locate(base, &file));
        let found = paths.find(|path| sources.exists(path));
        let path = found.unwrap_or_else(|| sources.locate(&at.file, &file));
        self.read_file(&path, Some(at), context)
    }

    /// Converts a PowerDNS `$GENERATE` directive to BIND's syntax.
    fn generate(&mut self, at: &Position, entry: &str, words: &[&str], context: &mut Context) {
        let [_, range, owner, rest @ ..] = words else {
            return self.records.push(at, &context.origin, &words.join(" ").replace('\n', " "));
        };
        let Fields { ttl, rtype, data, .. } = self.fields(rest, context);
        let owner = match bind_template(owner) {
            owner if owner == "@" => context.origin.to_string(),
            owner if owner.ends_with('.') || context.origin.depth() == 0 => owner,
            owner => format!("{owner}.{}", context.origin),
        };
        let origin = self.dialect.origin_of_data(&context.origin, &rtype, data);
        let templates: Vec<String> = data.iter().map(|word| bind_template(word)).collect();
        let data = match rtype == "TXT" && !entry.contains('"') {
            true => format!("\"{}\"", templates.join(" ")),
            false => templates.join(" "),
        };
        // BIND removes one pair of quotes around the data, and PowerDNS removes none.
        let data = data.replace('"', "\\\"").replace('\n', " ");
        let line = format!("$GENERATE {range} {owner} {ttl} {rtype} \"{data}\"");
        self.records.push(at, &origin, &line);
    }

    /// Parses the tokens that follow the owner name.
    fn fields<'w>(&self, mut words: &'w [&'w str], context: &mut Context) -> Fields<'w> {
        let (mut ttl, mut ttl_min) = (context.ttl, None);
        while let Some((word, rest)) = words.split_first() {
            let (max, min) = word.split_once('/').unwrap_or((*word, ""));
            match self.dialect.number(max) {
                Some(stated) => (ttl, ttl_min) = (stated, self.dialect.number(min)),
                None if word.eq_ignore_ascii_case("IN") => {}
                None => break,
            }
            words = rest;
        }
        // Only PowerDNS applies the last explicit TTL to later records, and only if there is no `$TTL` directive.
        if self.dialect.is_powerdns() && !context.has_ttl_directive {
            context.ttl = ttl;
        }
        let (rtype, data) = words.split_first().map_or(("", words), |split| (*split.0, split.1));
        Fields { ttl, ttl_min, rtype: rtype.to_ascii_uppercase().replace('\n', " "), data }
    }

    /// Reads one record. `words` are the tokens of `entry` that follow the owner name.
    fn record(&mut self, at: &Position, entry: &str, words: &[&str], context: &mut Context) {
        let (dialect, fields) = (self.dialect, self.fields(words, context));
        let (owner, rtype) = (&context.owner, fields.rtype.as_str());
        if let Some(rtype) = dialect.dynamic_types().iter().copied().find(|known| *known == rtype) {
            let ttl = dialect.ttl(fields.ttl, owner, rtype, &[]);
            let ttl_min = dialect.ttl_min(fields.ttl, fields.ttl_min).min(ttl);
            let words = fields.data.iter().map(|word| (*word).to_owned()).collect();
            let (at, owner) = (at.clone(), owner.clone());
            return self.dynamic.push(DynamicLine { at, owner, ttl, ttl_min, rtype, words });
        }
        if rtype == "SOA" && !std::mem::replace(&mut self.has_soa, true) {
            self.apex = owner.clone();
        }
        if self.has_soa && rtype != "SOA" && !owner.is_in(&self.apex) && !dialect.is_powerdns() {
            let message = "it is outside its zone, so the source does not answer queries for it";
            return self.draft.harmless_left_out(&at.origin(format!("{owner} {rtype}")), message);
        }
        let mut data = dialect.data(rtype, entry, fields.data);
        let text_fields = if rtype == "NAPTR" { data.len().saturating_sub(1) } else { 0 };
        for word in data.iter_mut().skip(text_fields).filter(|_| NAME_TYPES.contains(&rtype)) {
            if let Some(name) = self.expand_abbreviation(unquoted(word), context) {
                *word = name;
            }
        }
        let ttl = dialect.ttl(fields.ttl, owner, rtype, &data);
        self.records.add_ttl(dialect, owner, rtype, ttl);
        let origin = dialect.origin_of_data(&context.origin, rtype, fields.data);
        self.records.push(at, &origin, &format!("{owner} {ttl} {rtype} {}", data.join(" ")));
    }
}
