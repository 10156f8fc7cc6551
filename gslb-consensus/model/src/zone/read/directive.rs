//! The zone file directives `$ORIGIN`, `$TTL` and `$INCLUDE` (RFC 1035 5.1, RFC 2308 4).

use super::head::seconds;
use super::lexer::Word;
use super::reader::Reader;
use crate::encoding::UTF_8;
use crate::limits::INCLUDES_MAX;
use crate::zone::rdata::name;

impl Reader<'_> {
    pub(super) fn directive(
        &mut self,
        line: u32,
        word: &Word<'_>,
        words: &[Word<'_>],
    ) -> Result<(), String> {
        let is = |name: &str| name.as_bytes().eq_ignore_ascii_case(word.raw);
        let first = words.first().ok_or_else(|| format!("{word} needs a value"));
        if is("$ORIGIN") {
            self.origin = self.parse_name(first?)?;
            Ok(())
        } else if is("$TTL") {
            let ttl = first?;
            let value = seconds(ttl.raw).ok_or_else(|| format!("{ttl} is not a TTL"))?;
            self.default_ttl = Some(value);
            Ok(())
        } else if is("$INCLUDE") {
            let origin = words.get(1).map(|origin| self.parse_name(origin)).transpose()?;
            self.include(&String::from_utf8_lossy(first?.raw), origin)
        } else if is("$GENERATE") {
            self.generate(line, words)
        } else {
            Err(format!("{word} is not a zone file directive"))
        }
    }

    /// Parses a word as a name relative to the current origin, and returns it in wire format.
    fn parse_name(&self, word: &Word<'_>) -> Result<Vec<u8>, String> {
        let mut wire = Vec::new();
        name(word, &self.origin, UTF_8, &mut wire).map_err(|error| format!("{word}: {error}"))?;
        Ok(wire)
    }

    /// Reads an included file, then restores the current owner and origin.
    fn include(&mut self, path: &str, origin: Option<Vec<u8>>) -> Result<(), String> {
        let directory = self.files.last().and_then(|file| file.rsplit_once('/'));
        let file = match directory {
            Some((directory, _)) if !path.starts_with('/') => format!("{directory}/{path}"),
            _ => path.to_owned(),
        };
        if self.files.contains(&file) {
            return Err(format!("{file:?} includes itself"));
        }
        if self.files.len() > INCLUDES_MAX {
            return Err(format!(
                "{file:?}: files can include each other at most {INCLUDES_MAX} deep"
            ));
        }
        let too_large = "the included files exceed the maximum size of a configuration";
        if self.include_bytes_left == 0 {
            return Err(too_large.to_owned());
        }
        let bytes = (self.sources)(&file).map_err(|error| format!("{file:?}: {error}"))?;
        let left = self.include_bytes_left.checked_sub(bytes.len().max(64));
        // Once a file has exceeded the size limit, no further file is read.
        self.include_bytes_left = left.unwrap_or(0);
        left.ok_or(too_large)?;
        let outer = (self.origin.clone(), self.owner.clone(), self.owner_is_broken);
        self.origin = origin.unwrap_or_else(|| outer.0.clone());
        self.files.push(file);
        self.text(&bytes);
        self.files.pop();
        (self.origin, self.owner, self.owner_is_broken) = outer;
        Ok(())
    }
}
