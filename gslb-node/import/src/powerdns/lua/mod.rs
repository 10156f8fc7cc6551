//! Converts PowerDNS LUA records. Each script is parsed, and then run for every client group that it tests for.

mod functions;
mod lists;
mod location;
mod networks;
mod run;
mod syntax;
mod value;

pub(super) use value::{Backup, Check, Item, Picked, Selector};

use super::branches::{Client, explore};
use crate::daemon::{Networks, absolute, unescaped, unquoted};
use crate::{Draft, Origin};
use gslb_model::DnsName;
use location::Finding;
use run::Run;
use std::collections::{BTreeSet, HashMap};
use syntax::{Statement, parse};

/// Maximum size of the script of a LUA record, in bytes.
const SCRIPT_MAX: usize = 65_535;
/// Maximum length of a record string, in bytes. A string of exactly this length was split automatically, possibly
/// inside a word.
const STRING_MAX: usize = 255;
/// Maximum number of health checks with `backupSelector='empty'` that a script may try one after another.
const FALLBACKS_MAX: usize = 16;

const JOINED_STRINGS_NOTE: &str = "its strings are joined with a space, as before PowerDNS 5.0, and the script has a different meaning without \
     the space: if your server adds no space, set `lua-records-insert-whitespace=no` in pdns.conf";
const ASSUMED_COUNTRY_NOTE: &str =
    "region() without country(): the region is assumed to be a US state";
pub(super) const SEVERAL_SELECTORS_NOTE: &str =
    "it selects addresses in several different ways: the first method is used for all clients";
const LEADING_ITEMS_NOTE: &str = "it returns the first few of the addresses that are up: clients now get as many, picked at random";
const WRONG_CASE_NOTE: &str = "it compares a location code with text in the other letter case, which matches no client: \
     PowerDNS returns codes in lower case";

/// The answer of a name for one client group, by record type.
pub(super) type Decision = Vec<(String, Picked)>;

/// The LUA records of one zone.
pub(super) struct Scripts {
    apex: DnsName,
    /// The setting `lua-records-insert-whitespace`. Its default depends on the version of PowerDNS.
    inserts_whitespace: Option<bool>,
    records: HashMap<DnsName, Vec<(String, Vec<Statement>)>>,
    /// Statements of the `LUA LUA` records, which scripts load with `include()`.
    configurations: HashMap<DnsName, Vec<Statement>>,
}

impl Scripts {
    pub(super) fn new(apex: &DnsName, inserts_whitespace: Option<bool>) -> Self {
        let (records, configurations) = Default::default();
        Self { apex: apex.clone(), inserts_whitespace, records, configurations }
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
            let part = script_text(string.as_ref());
            script.extend([part.as_str(), if part.len() == STRING_MAX { "" } else { " " }]);
            unspaced += &part;
        }
        if script.len() > SCRIPT_MAX {
            return Err(format!("a script can have at most {SCRIPT_MAX} bytes"));
        }
        // An answer script that does not start with a semicolon is a single expression.
        let start = if rtype == "LUA" || script.starts_with(';') { "" } else { "return " };
        let parsed = |text: &str| parse(&format!("{start}{text}"));
        let is_ambiguous = strings.len() > 1 && self.inserts_whitespace.is_none();
        let script = if self.inserts_whitespace == Some(false) { &unspaced } else { &script };
        let statements = match (parsed(script), is_ambiguous.then(|| parsed(&unspaced))) {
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

    /// Leaves only one network of each class in the long lists of the scripts. The result completes the rules again.
    pub(super) fn take_networks(&mut self) -> Networks {
        let records = self.records.values_mut().flatten().map(|(_, script)| script);
        networks::shorten(&mut records.chain(self.configurations.values_mut()).collect::<Vec<_>>())
    }

    pub(super) fn has(&self, owner: &DnsName) -> bool {
        self.records.contains_key(owner)
    }

    /// Removes the scripts of a name that fail for any client, so that the name's other record types can still be
    /// imported.
    pub(super) fn drop_failing(&mut self, owner: &DnsName, origin: &Origin, draft: &mut Draft) {
        let mut scripts = self.records.remove(owner).unwrap_or_default();
        scripts.retain(|(rtype, script)| {
            let branches = explore([], |client| Ok(self.answer(script, client)?.1));
            if let Err(reason) = &branches {
                draft.left_out(origin, format!("its {rtype} script: {reason}"));
            }
            for finding in branches.iter().flat_map(|all| all.values()).flatten() {
                match finding {
                    Finding::AssumedCountry => draft.guess(origin, ASSUMED_COUNTRY_NOTE),
                    Finding::SeveralSelectors => draft.guess(origin, SEVERAL_SELECTORS_NOTE),
                    Finding::LeadingItems => draft.guess(origin, LEADING_ITEMS_NOTE),
                    Finding::WrongCase => draft.harmless_guess(origin, WRONG_CASE_NOTE),
                }
            }
            branches.is_ok()
        });
        self.records.insert(owner.clone(), scripts);
    }

    pub(super) fn run(&self, owner: &DnsName, client: &Client) -> Result<Decision, String> {
        let scripts = self.records.get(owner).into_iter().flatten();
        scripts.map(|(rtype, script)| Ok((rtype.clone(), self.answer(script, client)?.0))).collect()
    }

    fn included(&self, name: &str) -> Result<&[Statement], String> {
        let found = self.configurations.get(&absolute(name, &self.apex)?).map(Vec::as_slice);
        found.ok_or_else(|| {
            format!("include({name:?}): there is no such LUA LUA record, or it was left out")
        })
    }

    /// Runs a script for one client. If the answer can be empty because all of its items are down, runs the script again
    /// for that case, and appends the new answer to the failover order.
    fn answer(
        &self,
        script: &[Statement],
        client: &Client,
    ) -> Result<(Picked, BTreeSet<Finding>), String> {
        let (mut picked, mut findings) = (Picked::default(), BTreeSet::new());
        for _ in 0..=FALLBACKS_MAX {
            let down: Vec<Item> = picked.items().cloned().collect();
            let includes = |name: &str| self.included(name);
            let mut run = Run::new(client, &includes, &down);
            let next = run.answer(script)?;
            findings.append(&mut run.location.findings);
            if next.items().all(|item| down.contains(item)) {
                return Ok((picked, findings));
            }
            let has_choice = |picked: &Picked| picked.sets.iter().any(|set| set.len() > 1);
            if !has_choice(&picked) {
                picked.selector = next.selector;
            } else if has_choice(&next) && next.selector != picked.selector {
                findings.insert(Finding::SeveralSelectors);
            }
            picked.sets.extend(next.sets);
            picked.backup = next.backup;
            if picked.backup != Some(Backup::Empty) {
                return Ok((picked, findings));
            }
        }
        Err(format!("it tries more than {FALLBACKS_MAX} health checks one after another"))
    }
}

/// Returns the Lua text of one string of a record. PowerDNS leaves escapes to Lua, so backslashes and apostrophes stay
/// escaped.
fn script_text(string: &str) -> String {
    let decoded = |piece: &str| unescaped(&piece.replace(r"\'", r"\\'"));
    unquoted(string).split(r"\\").map(decoded).collect::<Vec<_>>().join(r"\\")
}
