//! The report that `gslbctl import` prints.

use crate::print::{Output, Tone, count, plural};
use gslb_import::{Imported, Note, NoteKind};
use serde::Serialize;
use std::collections::BTreeMap;
use std::path::PathBuf;

/// Maximum number of affected source objects that are listed under each import note. `NOTES_SHOWN` limits the number of
/// distinct notes of each kind. The traffic file and the `--json` output contain all notes and objects.
const OBJECTS_SHOWN: usize = 3;
const NOTES_SHOWN: usize = 25;

#[derive(Serialize)]
pub(super) struct Report<'a> {
    files: Vec<PathBuf>,
    zones: usize,
    records: usize,
    names: usize,
    regions: usize,
    endpoints: usize,
    notes: &'a [Note],
}

impl<'a> Report<'a> {
    pub(super) fn new(imported: &'a Imported, files: Vec<PathBuf>) -> Self {
        let config = &imported.config;
        Self {
            files,
            zones: config.zones.len(),
            records: config.zones.values().map(|zone| zone.records.len()).sum(),
            names: config.names.len(),
            regions: config.regions.len(),
            endpoints: config.endpoints().count(),
            notes: &imported.notes,
        }
    }

    pub(super) fn print(&self, output: Output) {
        self.print_notes(output, NoteKind::LeftOut);
        self.print_notes(output, NoteKind::Guess);
        let file = self.files.first().map(|path| path.display().to_string()).unwrap_or_default();
        let written = format!(
            "Wrote {file} and {}: {} with {} in {}, and {}.",
            plural(self.zones, "zone file"),
            plural(self.names, "steered name"),
            plural(self.endpoints, "endpoint"),
            plural(self.regions, "region"),
            plural(self.records, "static record"),
        );
        output.paragraph(Tone::Good, &written);
        output.line("Next:");
        output.line(&format!("  gslbctl apply -f {file} --wait"));
        output.line("  gslbctl compare --with OLD-SERVER");
    }

    fn print_notes(&self, output: Output, kind: NoteKind) {
        let notes = || self.notes.iter().filter(|note| note.kind == kind);
        let mut by_text: BTreeMap<&str, Vec<&Note>> = BTreeMap::new();
        notes().for_each(|note| by_text.entry(&note.text).or_default().push(note));
        if by_text.is_empty() {
            return;
        }
        let (tone, heading) = match kind {
            NoteKind::LeftOut => (Tone::Bad, "Left out"),
            NoteKind::Guess => (Tone::Warn, "Guessed, please check"),
        };
        output.styled_line(tone, &format!("{heading} ({}):", count(notes().count())));
        let shown = if output.wide() { usize::MAX } else { NOTES_SHOWN };
        let groups = notes().filter_map(|note| by_text.remove(note.text.as_str()));
        let groups: Vec<Vec<&Note>> = groups.collect();
        for group in groups.iter().take(shown) {
            let objects = group.iter().take(OBJECTS_SHOWN).map(|note| note.origin.to_string());
            let mut objects = objects.collect::<Vec<_>>().join(", ");
            if group.len() > OBJECTS_SHOWN {
                objects.push_str(&format!(" and {} more", count(group.len() - OBJECTS_SHOWN)));
            }
            let text = group.first().map_or("", |note| &note.text);
            output.paragraph(Tone::Plain, &format!("- {objects}: {text}"));
        }
        let rest: usize = groups.iter().skip(shown).map(Vec::len).sum();
        if rest > 0 {
            output.line(&format!("- {} more: see the comments in the traffic file", count(rest)));
        }
        output.line("");
    }
}
