//! The report that `gslbctl import` prints.

use crate::print::{Output, Tone, count, plural};
use gslb_import::note::grouped;
use gslb_import::sites::MappedSite;
use gslb_import::{Effect, Imported, Note, NoteKind};
use gslb_model::text::abbreviated_list;
use serde::Serialize;
use std::cmp::Reverse;
use std::path::PathBuf;

/// Maximum number of source objects in a line. The traffic file, `--json` and `--wide` list all notes and objects.
const OBJECTS_SHOWN: usize = 3;
/// Maximum number of lines for the notes that change answers, and for the harmless notes.
const CHANGES_SHOWN: usize = 40;
const HARMLESS_SHOWN: usize = 10;

const OLD_SERVERS_HINT: &str = "! The zone files keep the old provider's NS records. To name your nodes instead, \
    repeat the import with --name-server and --force.";

#[derive(Serialize)]
pub(super) struct Report<'a> {
    files: Vec<PathBuf>,
    zones: usize,
    records: usize,
    names: usize,
    regions: usize,
    endpoints: usize,
    /// Number of notes about differences that change what clients get.
    changes_answers: usize,
    notes: &'a [Note],
    sites: &'a [MappedSite],
    #[serde(skip)]
    keeps_old_name_servers: bool,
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
            changes_answers: with_effect(&imported.notes, Effect::ChangesAnswers).count(),
            notes: &imported.notes,
            sites: &imported.sites,
            keeps_old_name_servers: imported.keeps_old_name_servers,
        }
    }

    /// Returns whether the import passes `--strict`: no setting was omitted, and no difference changes answers.
    pub(super) fn is_exact(&self) -> bool {
        self.changes_answers == 0 && self.notes.iter().all(|note| note.kind != NoteKind::LeftOut)
    }

    pub(super) fn print(&self, output: Output) {
        Effect::ALL.into_iter().for_each(|effect| print_notes(output, self.notes, effect));
        super::sites::print(output, self.sites, &self.files);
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
        if self.changes_answers > 0 {
            let differences = plural(self.changes_answers, "difference");
            output.paragraph(
                Tone::Warn,
                &format!("! Review the {differences} in what clients get before you apply."),
            );
        }
        // The note about each zone is harmless, so a long list of harmless notes may omit it.
        if self.keeps_old_name_servers {
            output.paragraph(Tone::Warn, OLD_SERVERS_HINT);
        }
        output.line("Next:");
        output.line(&format!("  gslbctl apply -f {file} --wait"));
        output.line("  gslbctl compare --with OLD-SERVER");
    }
}

fn with_effect(notes: &[Note], effect: Effect) -> impl Iterator<Item = &Note> {
    notes.iter().filter(move |note| note.effect == effect)
}

/// Prints the notes with one effect. Notes with the same text share a line, and the largest groups come first.
fn print_notes(output: Output, notes: &[Note], effect: Effect) {
    let total = with_effect(notes, effect).count();
    if total == 0 {
        return;
    }
    let (tone, limit) = match effect {
        Effect::ChangesAnswers => (Tone::Bad, CHANGES_SHOWN),
        Effect::Harmless => (Tone::Strong, HARMLESS_SHOWN),
    };
    let (limit, objects) =
        if output.wide() { (usize::MAX, usize::MAX) } else { (limit, OBJECTS_SHOWN) };
    let mut groups = grouped(with_effect(notes, effect), |text| text);
    if groups.len() > limit {
        // Many texts start with the name of a setting or member. One reason must not crowd out all others.
        groups = grouped(with_effect(notes, effect), |text| {
            text.split_once(": ").map_or(text, |(_, reason)| reason)
        });
    }
    groups.sort_by_key(|group| Reverse(group.len()));
    output.styled_line(tone, &format!("{} ({}):", effect.heading(), count(total)));
    for line in groups.iter().take(limit).filter_map(|group| describe(group, objects)) {
        output.paragraph(Tone::Plain, &line);
    }
    let rest: usize = groups.iter().skip(limit).map(Vec::len).sum();
    if rest > 0 {
        output.line(&format!(
            "- {} more: see the comments in the traffic file, or use --wide",
            count(rest)
        ));
    }
    output.line("");
}

/// Returns the line for a group of notes, with at most `objects_max` objects.
fn describe(group: &[&Note], objects_max: usize) -> Option<String> {
    let first = group.first()?;
    let same: Vec<_> = group.iter().filter(|note| note.text == first.text).collect();
    let objects = abbreviated_list(same.iter().map(|note| &note.origin), objects_max);
    let similar = match group.len() - same.len() {
        0 => String::new(),
        others => format!(" (and {})", plural(others, "similar note")),
    };
    Some(format!("- {}: {objects}: {}{similar}", first.kind, first.text))
}

#[cfg(test)]
mod tests {
    use super::*;
    use gslb_import::{Draft, Options, Origin};

    fn imported(add_notes: impl FnOnce(&mut Draft)) -> Imported {
        let name_servers = vec!["ns1.example.net".parse().unwrap()];
        let mut draft = Draft::new(Options { name_servers, ..Options::default() });
        draft.declare_zone(&"example.com".parse().unwrap());
        add_notes(&mut draft);
        draft.finish("Imported.").unwrap()
    }

    #[test]
    fn strict_fails_on_omissions_and_on_changed_answers() {
        let origin = Origin::without_file("www");
        let is_exact = |result: Imported| Report::new(&result, Vec::new()).is_exact();
        assert!(is_exact(imported(|draft| draft.harmless_guess(&origin, "text"))));
        assert!(!is_exact(imported(|draft| draft.harmless_left_out(&origin, "text"))));
        assert!(!is_exact(imported(|draft| draft.guess(&origin, "text"))));
        assert!(!is_exact(imported(|draft| draft.left_out(&origin, "text"))));
    }

    #[test]
    fn kept_ns_records_are_visible_among_many_notes_and_pass_strict() {
        let own_server = "ns1.example.net".parse().unwrap();
        for (name_servers, is_kept) in [(Vec::new(), true), (vec![own_server], false)] {
            let mut draft = Draft::new(Options { name_servers, ..Options::default() });
            let apex = "example.com".parse().unwrap();
            let origin = Origin::without_file("www");
            draft.add_record_text(&origin, &apex, &apex, 3600, "NS ns1.old.example");
            for number in 0..HARMLESS_SHOWN {
                draft.harmless_guess(&origin, format!("reason {number}"));
            }
            let result = draft.finish("Imported.").unwrap();

            let report = Report::new(&result, Vec::new());
            let (output, page) = Output::on_page(None);
            report.print(output);

            assert_eq!(page.take().contains("--name-server"), is_kept);
            assert_eq!(
                result.notes.iter().any(|note| note.text.contains("--name-server")),
                is_kept
            );
            assert!(report.is_exact());
        }
    }

    #[test]
    fn one_changed_answer_is_visible_among_hundreds_of_notes() {
        let result = imported(|draft| {
            for number in 0..300 {
                let origin = Origin::without_file(format!("w{number}"));
                draft.harmless_left_out(&origin, "a setting of the provider");
                draft.left_out(&origin, format!("member m{number}: it has no address"));
            }
            draft.guess(&Origin::without_file("shop"), "its origin is public");
        });
        let report = Report::new(&result, Vec::new());
        let (output, page) = Output::on_page(None);
        report.print(output);
        let expected = "\
Differences that change what clients get (301):
- LEFT OUT: w0: member m0: it has no address (and 299 similar notes)
- GUESS: shop: its origin is public

Harmless differences (300):
- LEFT OUT: w0, w1, w2 and 297 more: a setting of the provider
";
        let printed = page.take();
        assert!(printed.starts_with(expected), "{printed}");
        let json = serde_json::to_value(&report).unwrap();
        assert_eq!(json["changes_answers"], 301);
        assert_eq!(json["notes"][300]["kind"], "guess");
        assert_eq!(json["notes"][300]["effect"], "changes_answers");
        assert_eq!(json["notes"][301]["effect"], "harmless");
        let (changes, harmless) =
            result.files[0].text.split_once("# Harmless differences:").unwrap();
        assert!(
            changes.contains("# GUESS (changes answers): shop: its origin is public"),
            "{changes}"
        );
        assert_eq!(harmless.matches("a setting of the provider").count(), 1, "{harmless}");
        assert!(harmless.contains("w299"), "{harmless}");
    }
}
