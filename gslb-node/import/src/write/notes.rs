//! Writes the notes of an import as comments. A note about a steered name appears above that name. All other notes appear
//! at the top of the traffic file, where the differences that change answers come first.

use super::text::comment;
use crate::note::grouped;
use crate::{Draft, Effect, Note, Origin};
use std::collections::HashMap;

pub(super) struct Comments<'d> {
    by_name: HashMap<&'d Origin, Vec<&'d Note>>,
    others: Vec<&'d Note>,
}

impl<'d> Comments<'d> {
    pub(super) fn new(draft: &'d Draft) -> Self {
        let mut by_name: HashMap<&Origin, Vec<&Note>> =
            draft.names.values().map(|steered| (&steered.origin, Vec::new())).collect();
        let mut others = Vec::new();
        for note in &draft.notes {
            by_name.get_mut(&note.origin).unwrap_or(&mut others).push(note);
        }
        Self { by_name, others }
    }

    pub(super) fn write_top(&self, out: &mut String) {
        for effect in Effect::ALL {
            let has_effect = |note: &&Note| note.effect == effect;
            let below = self.by_name.values().flatten().copied().filter(has_effect).count();
            let groups = grouped(self.others.iter().copied().filter(has_effect), |text| text);
            if below == 0 && groups.is_empty() {
                continue;
            }
            out.push_str("#\n");
            comment(&format!("{}:", effect.heading()), out);
            for group in groups {
                let Some(first) = group.first() else { continue };
                let objects: Vec<String> =
                    group.iter().map(|note| note.origin.to_string()).collect();
                // The reason precedes a list of objects, because the list can fill many lines.
                match objects.as_slice() {
                    [_] => comment(&first.to_string(), out),
                    all => comment(
                        &format!("{}: {}. Objects: {}", first.label(), first.text, all.join(", ")),
                        out,
                    ),
                }
            }
            if below > 0 {
                comment(
                    &format!("Notes above steered names: {below}. Search for \"({effect})\"."),
                    out,
                );
            }
        }
    }

    /// Writes the notes about the steered name that has this origin.
    pub(super) fn write_for(&self, origin: &Origin, out: &mut String) {
        for note in self.by_name.get(origin).into_iter().flatten() {
            comment(&format!("{}: {}", note.label(), note.text), out);
        }
    }
}
