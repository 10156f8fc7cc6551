//! Converts a draft to files that `apply` accepts. The generated text is validated as `apply` would validate it.
//! Rejected objects are removed from the draft, and the text is generated again.
//!
//! ```text
//! draft -> aliases, zones, sites, monitors of each pool       -> text -> read as `apply` does
//!                                        ^                                  |
//!                                        +---- remove rejected objects -----+
//! ```

mod filters;
mod monitors;
mod notes;
mod refused;
mod regions;
mod text;
mod traffic;

pub(crate) use text::{Ids, comment, quoted, slug};

use crate::draft::Filter;
use crate::sites::{self, SITE_FILE, SiteMap, Sites};
use crate::{Draft, Note, Origin};
use gslb_model::limits::{ANSWERS_MAX, TTL_MAX, TTL_MIN, WEIGHT_MAX};
use gslb_model::{Config, DnsName, Faults, document, zone};
use std::collections::{BTreeMap, HashMap};
use traffic::TrafficText;

pub const TRAFFIC_FILE: &str = "traffic.toml";

/// Maximum number of validation rounds. Removing one object can invalidate another, such as an alias of that object.
const ROUNDS_MAX: usize = 12;

/// Maximum relative error of a scaled weight that gets no note.
const WEIGHT_ERROR_MAX: f64 = 0.1;

const ROUNDED_WEIGHTS_NOTE: &str = "its weights are scaled down to at most 1,000, so its smallest shares are rounded: check its `weights`";

#[derive(Clone, Debug)]
pub struct OutputFile {
    /// Path of the file, relative to the directory of the traffic file.
    pub path: String,
    pub text: String,
}

#[derive(Debug)]
pub struct Imported {
    /// The generated files, starting with the traffic file.
    pub files: Vec<OutputFile>,
    /// The notes, starting with those that change answers.
    pub notes: Vec<Note>,
    /// The configuration that `apply` reads from the generated files.
    pub config: Config,
    pub sites: SiteMap,
    /// Whether the apex of some zone still has the NS records of the source.
    pub keeps_old_name_servers: bool,
}

impl Draft {
    /// Generates the output files, with the regions as they are in the draft. Each file starts with `heading` as a comment.
    ///
    /// # Errors
    /// Returns the validation errors if removing single names or records cannot fix them, for example if there are too
    /// many endpoints.
    pub fn finish(mut self, heading: &str) -> Result<Imported, Faults> {
        self.complete();
        regions::assign_ids(&mut self);
        self.generate(heading)
    }

    /// Like `finish`, but first replaces the regions of the draft with sites. The site file is the last output file.
    pub(crate) fn finish_with_sites(mut self, heading: &str) -> Result<Imported, Faults> {
        // An alias copies the plain addresses of its target, and can have its own.
        self.take_plain_addresses();
        self.complete();
        self.take_plain_addresses();
        let sites = Sites::assign(&mut self);
        regions::assign_ids(&mut self);
        let sites = sites.into_map(&mut self);
        let mut imported = self.generate(heading)?;
        if !sites.is_empty() {
            imported
                .files
                .push(OutputFile { path: SITE_FILE.to_owned(), text: sites::format_file(&sites) });
        }
        Ok(Imported { sites, ..imported })
    }

    fn complete(&mut self) {
        self.resolve_aliases();
        self.assign_zones();
        self.complete_zones();
    }

    fn generate(mut self, heading: &str) -> Result<Imported, Faults> {
        monitors::unify(&mut self);
        self.fit_limits();
        self.note_rounded_weights();
        let mut errors = Faults::default();
        for _ in 0..ROUNDS_MAX {
            self.notes.sort_by_key(|note| (note.effect, note.kind));
            let zones = self.zone_files(heading);
            let traffic = TrafficText::new(&self, heading, &zones);
            let by_path: HashMap<&str, &str> =
                zones.values().map(|file| (file.path.as_str(), file.text.as_str())).collect();
            let source = |path: &str| {
                let text = by_path.get(path).ok_or("it was not imported")?;
                Ok(text.as_bytes().to_vec())
            };
            errors = match document::read_new(&traffic.text, Some(TRAFFIC_FILE), &source) {
                Ok(read) if read.strict_errors.is_empty() => {
                    let first = OutputFile { path: TRAFFIC_FILE.to_owned(), text: traffic.text };
                    let files = [first].into_iter().chain(zones.into_values()).collect();
                    return Ok(Imported {
                        files,
                        notes: self.notes,
                        config: read.config,
                        sites: Vec::new(),
                        keeps_old_name_servers: self.keeps_old_name_servers,
                    });
                }
                Ok(read) => Faults(read.strict_errors),
                Err(diagnostics) => diagnostics,
            };
            if !refused::remove_rejected(&mut self, &traffic.users, &errors.0) {
                break;
            }
        }
        // Clear the error positions, because they refer to files that are never written.
        errors.0.iter_mut().for_each(|error| (error.file, error.line) = (None, None));
        Err(errors)
    }

    fn fit_limits(&mut self) {
        let answer_limit = u32::from(ANSWERS_MAX);
        let mut guesses = Vec::new();
        for steered in self.names.values_mut() {
            let ttl = steered.ttl.clamp(TTL_MIN, TTL_MAX);
            if ttl != steered.ttl {
                let reason = format!(
                    "its TTL is now {ttl}: the TTL of a steered name must be {TTL_MIN} to {TTL_MAX} seconds"
                );
                guesses.push((steered.origin.clone(), reason));
            }
            let is_one_answer = steered.filters.contains(&Filter::All);
            let mut sizes: HashMap<_, u32> = HashMap::new();
            for endpoint in &steered.endpoints {
                let region = (!is_one_answer).then_some(&endpoint.region);
                *sizes.entry((endpoint.pool, region, endpoint.rtype())).or_default() += 1;
            }
            // The source picks one host name for each answer, so no answer may mix the addresses of several.
            if steered.flatten && steered.has_competing_aliases() {
                steered.max_answers = Some(1);
            }
            let requested = steered.max_answers.unwrap_or(u32::MAX);
            if sizes.values().any(|size| requested.min(*size) > answer_limit) {
                let reason = format!("each answer is limited to {answer_limit} of its addresses");
                guesses.push((steered.origin.clone(), reason));
            }
            let is_sticky = steered.filters.contains(&Filter::Sticky);
            steered.max_answers =
                Some(requested.max(1)).filter(|count| *count < answer_limit && !is_sticky);
            steered.ttl = ttl;
        }
        guesses.into_iter().for_each(|(origin, reason)| self.guess(&origin, reason));
    }

    fn note_rounded_weights(&mut self) {
        let rounded =
            self.names.values().filter(|steered| is_distorted_by_scaling(&steered.weights));
        let origins: Vec<Origin> = rounded.map(|steered| steered.origin.clone()).collect();
        for origin in origins {
            self.harmless_guess(&origin, ROUNDED_WEIGHTS_NOTE);
        }
    }

    fn zone_files(&self, heading: &str) -> BTreeMap<DnsName, OutputFile> {
        let mut ids = Ids::default();
        let mut files = BTreeMap::new();
        for (apex, records) in &self.zones {
            let mut text = format!("; {heading} Steered names are in {TRAFFIC_FILE}.\n");
            let mut records: Vec<_> = records.values().flatten().collect();
            records.sort_by_key(|record| record.rtype != gslb_model::record::rtype::SOA);
            records.iter().for_each(|record| zone::write::line(record.as_ref(), &mut text));
            let path = format!("zones/{}.zone", ids.new_id(&apex.to_string(), "root"));
            files.insert(apex.clone(), OutputFile { path, text });
        }
        files
    }
}

/// Returns whether scaling the weights down to [`WEIGHT_MAX`] changes the proportion of some weight noticeably.
fn is_distorted_by_scaling(weights: &BTreeMap<String, u64>) -> bool {
    let largest = weights.values().copied().max().unwrap_or(0);
    if largest <= WEIGHT_MAX.into() {
        return false;
    }
    weights.values().any(|weight| {
        let exact = *weight as f64 * f64::from(WEIGHT_MAX) / largest as f64;
        let written = text::scaled(*weight, largest, WEIGHT_MAX) as f64;
        (written - exact).abs() > exact * WEIGHT_ERROR_MAX
    })
}

#[cfg(test)]
mod tests;
