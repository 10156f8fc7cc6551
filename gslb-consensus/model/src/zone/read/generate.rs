//! BIND's `$GENERATE` directive, which creates many records from one line.

use super::lexer::{Entry, Lexer, Word};
use super::reader::Reader;
use crate::limits::{DOCUMENT_BYTES_MAX, GENERATED_MAX, RECORDS_MAX};
use std::fmt::Write as _;

/// The remaining number and size of records that `$GENERATE` may create. All zones of a document share one budget,
/// which is charged before a directive is expanded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GenerateBudget {
    pub(super) records: usize,
    /// Remaining size of the generated records, in bytes of zone file text.
    pub(super) bytes: usize,
}

impl Default for GenerateBudget {
    fn default() -> Self {
        Self { records: RECORDS_MAX, bytes: DOCUMENT_BYTES_MAX }
    }
}

impl GenerateBudget {
    /// Charges the budget for an ordinary record, which does not come from `$GENERATE`. This never fails. If there are
    /// too many ordinary records, the validation of the whole configuration reports that later.
    pub(super) fn count_written(&mut self) {
        self.records = self.records.saturating_sub(1);
    }

    fn charge(&mut self, count: usize, line_bytes: usize) -> Result<(), String> {
        let records = self.records.checked_sub(count).ok_or_else(|| {
            format!("$GENERATE exceeds the limit of {RECORDS_MAX} records in all zones together")
        })?;
        let bytes = self.bytes.checked_sub(count.saturating_mul(line_bytes)).ok_or_else(|| {
            let mib = DOCUMENT_BYTES_MAX >> 20;
            format!("$GENERATE can create at most {mib} MiB of records in all zones together")
        })?;
        *self = Self { records, bytes };
        Ok(())
    }
}

/// The range of a `$GENERATE` directive, such as `1-100` or `0-254/2`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Range {
    first: u32,
    last: u32,
    step: u32,
}

impl Range {
    fn read(text: &str) -> Option<Self> {
        let (numbers, step) = text.split_once('/').unwrap_or((text, "1"));
        let (first, last) = numbers.split_once('-')?;
        let range =
            Self { first: first.parse().ok()?, last: last.parse().ok()?, step: step.parse().ok()? };
        (range.step > 0 && range.first <= range.last).then_some(range)
    }

    fn last_used(self) -> u32 {
        self.last - (self.last - self.first) % self.step
    }

    fn count(self) -> usize {
        ((self.last - self.first) / self.step) as usize + 1
    }
}

impl Reader<'_> {
    /// Expands `RANGE OWNER [TTL] [CLASS] TYPE DATA`, replacing `$` with each number in the range.
    pub(super) fn generate(&mut self, line: u32, words: &[Word<'_>]) -> Result<(), String> {
        let [range, template @ ..] = words else {
            return Err("$GENERATE needs a range, an owner, a type and data".to_owned());
        };
        let numbers = std::str::from_utf8(range.raw).ok().and_then(Range::read);
        let numbers =
            numbers.ok_or_else(|| format!("{range} is not a range such as 1-100 or 0-254/2"))?;
        let Some(left) = self.generated_left.checked_sub(numbers.count()) else {
            return Err(format!(
                "$GENERATE can create at most {GENERATED_MAX} records in a zone: write the others out"
            ));
        };
        let (owner, data) = joined(template);
        // Estimate the size from the last number, which produces the longest line.
        let mut text = String::new();
        fill(&owner, numbers.last_used(), &mut text)?;
        fill(&data, numbers.last_used(), &mut text)?;
        self.budget.charge(numbers.count(), text.len())?;
        self.generated_left = left;
        for number in (numbers.first..=numbers.last).step_by(numbers.step as usize) {
            text.clear();
            fill(&owner, number, &mut text)?;
            fill(&data, number, &mut text)?;
            let mut generated = Vec::new();
            let lexed = Lexer::new(text.as_bytes()).next(&mut generated);
            lexed.map_err(|open| format!("{text:?}: a '{}' is not closed", open.mark))?;
            let entry = Entry { line, continues_owner: false };
            let charged = self.budget.clone();
            self.entry(&entry, &generated)
                .map_err(|error| format!("{text:?}: {}", error.message))?;
            // Undo the charge for parsing this record, because all records of the directive were charged to the budget
            // in advance.
            self.budget = charged;
        }
        Ok(())
    }
}

/// Joins the words of a `$GENERATE` template back into text, and returns the owner separately. As in BIND, quotes
/// around the whole RDATA are removed, so the RDATA can contain several words.
fn joined(words: &[Word<'_>]) -> (String, String) {
    let (mut owner, mut text) = (String::new(), String::new());
    for (at, word) in words.iter().enumerate() {
        let raw = String::from_utf8_lossy(word.raw);
        let is_all_data = at >= 2 && at + 1 == words.len();
        if word.is_quoted && is_all_data {
            text.push_str(&raw.replace("\\\"", "\""));
        } else if word.is_quoted {
            let _ = write!(text, "\"{raw}\"");
        } else {
            text.push_str(&raw);
        }
        text.push(' ');
        if at == 0 {
            owner = std::mem::take(&mut text);
        }
    }
    (owner, text)
}

/// Replaces each `$` and `${offset,width,base}` with the number. `$$` and `\$` produce a literal dollar sign. As in
/// BIND, an offset also applies to every later `$`.
fn fill(template: &str, number: u32, text: &mut String) -> Result<(), String> {
    let (mut rest, mut offset) = (template, 0);
    while let Some(at) = rest.find(['$', '\\']) {
        if text.len() > LINE_BYTES_MAX {
            return Err("$GENERATE creates a line that is too long for a record".to_owned());
        }
        let (before, mark) = rest.split_at(at);
        text.push_str(before);
        let is_escape = mark.starts_with('\\');
        let after = mark.get(1..).unwrap_or_default();
        rest = if let Some(after) = after.strip_prefix('$') {
            // Escape the dollar sign, which would otherwise start a directive at the beginning of a line.
            text.push_str("\\$");
            after
        } else if is_escape {
            let escaped = after.chars().next().map_or(0, char::len_utf8);
            text.push_str(mark.get(..=escaped).unwrap_or_default());
            after.get(escaped..).unwrap_or_default()
        } else if let Some(form) = after.strip_prefix('{') {
            let (form, after) = form.split_once('}').ok_or("a '${' is not closed")?;
            formatted(form, number, &mut offset, text).ok_or_else(|| {
                format!(
                    "\"${{{form}}}\" is not ${{OFFSET,WIDTH,BASE}} with the base d, o, x, X, n or N"
                )
            })?;
            after
        } else {
            let _ = write!(text, "{}", i64::from(number) + offset);
            after
        };
    }
    text.push_str(rest);
    Ok(())
}

const WIDTH_MAX: usize = 255;

/// Maximum length of a generated line, in bytes. It exceeds the largest record even if every byte is escaped.
const LINE_BYTES_MAX: usize = 1 << 20;

fn formatted(form: &str, number: u32, offset: &mut i64, text: &mut String) -> Option<()> {
    let mut parts = form.split(',');
    *offset = parts.next()?.trim().parse().ok()?;
    let width: usize = parts.next().map_or(Some(0), |width| width.trim().parse().ok())?;
    let base = parts.next().unwrap_or("d").trim();
    let value = u32::try_from(i64::from(number) + *offset).ok().filter(|_| width <= WIDTH_MAX)?;
    if parts.next().is_some() {
        return None;
    }
    let _ = match base {
        "d" => write!(text, "{value:0width$}"),
        "o" => write!(text, "{value:0width$o}"),
        "x" => write!(text, "{value:0width$x}"),
        "X" => write!(text, "{value:0width$X}"),
        // Nibble format for ip6.arpa: the digits in reverse order, separated by dots. The dots count toward the width.
        "n" | "N" => {
            let digits = format!("{value:0width$x}", width = width.div_ceil(2));
            let digits = if base == "N" { digits.to_uppercase() } else { digits };
            for (at, digit) in digits.chars().rev().enumerate() {
                text.extend((at > 0).then_some('.'));
                text.push(digit);
            }
            Ok(())
        }
        _ => return None,
    };
    Some(())
}
