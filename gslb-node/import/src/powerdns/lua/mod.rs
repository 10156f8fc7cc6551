//! Converts PowerDNS LUA records. Each script is parsed, and then run for every client group that it tests for.

mod functions;
mod run;
mod syntax;
mod value;

pub(super) use value::{Check, Item, Picked, Selector};

use super::branches::{Client, explore};
use crate::daemon::{absolute, unescaped};
use crate::{Draft, Origin};
use gslb_model::DnsName;
use run::Run;
use std::collections::HashMap;
use syntax::{Statement, parse};

/// Maximum size of the script of a LUA record, in bytes.
const SCRIPT_MAX: usize = 65_535;
/// Maximum length of a record string, in bytes. A string of exactly this length was split automatically, possibly
/// inside a word.
const STRING_MAX: usize = 255;

const JOINED_STRINGS_NOTE: &str = "its strings are joined with a space, as before PowerDNS 5.0, and the script has a different meaning without \
     the space: if your server adds no space, write the script as one string";

/// The answer of a name for one client group, by record type.
pub(super) type Decision = Vec<(String, Picked)>;

/// The LUA records of one zone.
pub(super) struct Scripts {
    apex: DnsName,
    records: HashMap<DnsName, Vec<(String, Vec<Statement>)>>,
    /// Statements of the `LUA LUA` records, which scripts load with `include()`.
    configurations: HashMap<DnsName, Vec<Statement>>,
}

impl Scripts {
    pub(super) fn new(apex: &DnsName) -> Self {
        Self { apex: apex.clone(), records: HashMap::new(), configurations: HashMap::new() }
    }

    /// Adds a LUA record. `words` are the record type and the script strings in zone file syntax. Returns whether the
    /// record answers queries.
    pub(super) fn add(
        &mut self,
        owner: &DnsName,
        words: &[impl AsRef<str>],
        origin: &Origin,
        draft: &mut Draft,
    ) -> Result<bool, String> {
        let (rtype, strings) = words.split_first().ok_or("a type and a script are missing")?;
        let rtype = rtype.as_ref().to_ascii_uppercase();
        let (mut script, mut unspaced) = (String::new(), String::new());
        for string in strings {
            let string = string.as_ref();
            let bare = string.strip_prefix('"').and_then(|rest| rest.strip_suffix('"'));
            let part = unescaped(bare.unwrap_or(string));
            script.extend([part.as_str(), if part.len() == STRING_MAX { "" } else { " " }]);
            unspaced += &part;
        }
        if script.len() > SCRIPT_MAX {
            return Err(format!("a script can have at most {SCRIPT_MAX} bytes"));
        }
        // An answer script that does not start with a semicolon is a single expression.
        let start = if rtype == "LUA" || script.starts_with(';') { "" } else { "return " };
        let parsed = |text: &str| parse(&format!("{start}{text}"));
        let statements = match (parsed(&script), (strings.len() > 1).then(|| parsed(&unspaced))) {
            (Ok(spaced), Some(Ok(other))) if spaced != other => {
                draft.guess(origin, JOINED_STRINGS_NOTE);
                spaced
            }
            (Err(_), Some(Ok(other))) => other,
            (spaced, _) => spaced?,
        };
        if rtype == "LUA" {
            self.configurations.entry(owner.clone()).or_default().extend(statements);
            return Ok(false);
        }
        self.records.entry(owner.clone()).or_default().push((rtype, statements));
        Ok(true)
    }

    pub(super) fn has(&self, owner: &DnsName) -> bool {
        self.records.contains_key(owner)
    }

    /// Removes the scripts of a name that fail for any client, so that the name's other record types can still be
    /// imported.
    pub(super) fn drop_failing(&mut self, owner: &DnsName, origin: &Origin, draft: &mut Draft) {
        let mut scripts = self.records.remove(owner).unwrap_or_default();
        scripts.retain(|(rtype, script)| {
            let has_guessed = explore([], |client| Ok(self.answer(script, client)?.1));
            match &has_guessed {
                Ok(all) if all.values().any(|has| *has) => {
                    draft.guess(
                        origin,
                        "region() without country(): the region is assumed to be a US state",
                    );
                }
                Ok(_) => {}
                Err(reason) => draft.left_out(origin, format!("its {rtype} script: {reason}")),
            }
            has_guessed.is_ok()
        });
        self.records.insert(owner.clone(), scripts);
    }

    pub(super) fn run(&self, owner: &DnsName, client: &Client) -> Result<Decision, String> {
        let scripts = self.records.get(owner).into_iter().flatten();
        scripts.map(|(rtype, script)| Ok((rtype.clone(), self.answer(script, client)?.0))).collect()
    }

    /// Runs a script for one client. Returns the answer, and whether the client's country had to be guessed.
    fn answer(&self, script: &[Statement], client: &Client) -> Result<(Picked, bool), String> {
        let includes = |name: &str| {
            let found = self.configurations.get(&absolute(name, &self.apex)?).map(Vec::as_slice);
            found.ok_or_else(|| {
                format!("include({name:?}): there is no such LUA LUA record, or it was left out")
            })
        };
        let mut run = Run::new(client, &includes);
        Ok((run.answer(script)?, run.has_guessed_country))
    }
}
