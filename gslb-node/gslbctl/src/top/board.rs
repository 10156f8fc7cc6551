//! The input state of `gslbctl top`: the selected region, the text fields and the key handling.

use crate::CtlError;
use crate::change::ChangeForm;
use gslb_model::document::units::parse_ms;
use gslb_model::limits::WEIGHT_MAX;
use ratatui::crossterm::event::{KeyCode, KeyEvent, KeyModifiers};

/// The input field that is being edited.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Field {
    Lasts,
    Weight,
    Reason,
    Name,
    Client,
}

impl Field {
    /// Returns the prompt that precedes the field.
    pub(super) fn prompt(self) -> &'static str {
        match self {
            Self::Lasts => "for how long",
            Self::Weight => "weight",
            Self::Reason => "reason",
            Self::Name => "name",
            Self::Client => "client address",
        }
    }

    /// Validates the text of a duration or a weight. The cluster validates all other fields.
    fn check(self, text: &str) -> Result<(), String> {
        match self {
            Self::Lasts => parse_ms(text).map(drop).map_err(|error| error.to_string()),
            Self::Weight => match text.parse() {
                Ok(0..=WEIGHT_MAX) => Ok(()),
                _ => Err(format!("expected a number from 0 to {WEIGHT_MAX}")),
            },
            Self::Reason | Self::Name | Self::Client => Ok(()),
        }
    }
}

/// The input mode, which determines what the keys do.
#[derive(Debug, Default)]
pub(super) enum Mode {
    /// Selecting a region and an action.
    #[default]
    Look,
    /// Editing a field. Enter moves to the next step.
    Type(Field),
    /// Showing the preview of a change. Enter applies the change.
    Confirm(Vec<String>),
    Read(Topic, Vec<String>),
}

impl Mode {
    /// Returns the mode that displays `error`.
    pub(super) fn from_error(error: &CtlError) -> Self {
        Self::Read(Topic::Error, error.to_string().lines().map(str::to_owned).collect())
    }
}

/// The kind of text that [`Mode::Read`] displays.
#[derive(Clone, Copy, Debug)]
pub(super) enum Topic {
    Waiting,
    Error,
    Refused,
    Result,
    Explanation,
}

/// The action that a key press requests.
#[derive(Debug)]
pub(super) enum Wish {
    Nothing,
    Quit,
    /// Preview the effect of the change.
    Preview,
    Make,
    Explain,
}

/// The state of the user's input.
#[derive(Debug, Default)]
pub(super) struct Board {
    pub(super) mode: Mode,
    /// The ID of the selected region, which stays selected when the list is reordered. Empty selects the first region.
    pub(super) selected: String,
    /// The text in the current field.
    pub(super) text: String,
    /// Whether the text is a suggested default, which the first typed character replaces.
    is_proposed: bool,
    /// The validation error for the current text, if there is one.
    pub(super) refused: Option<String>,
    /// The last reason that the user entered. It is suggested again until a change is applied.
    reason: String,
    /// The change, as far as the user has filled it in.
    pub(super) form: ChangeForm,
    /// The DNS name and the client address to explain.
    pub(super) asked: [String; 2],
}

impl Board {
    /// Handles a key press. `regions` holds the IDs and weights of the listed regions.
    pub(super) fn key(&mut self, key: KeyEvent, regions: &[(String, u16)]) -> Wish {
        if key.modifiers.contains(KeyModifiers::CONTROL) {
            return if key.code == KeyCode::Char('c') { Wish::Quit } else { Wish::Nothing };
        }
        match (&self.mode, key.code) {
            (Mode::Look, code) => return self.choose(code, regions),
            (_, KeyCode::Esc) | (Mode::Read(..), _) => self.mode = Mode::Look,
            (Mode::Type(field), KeyCode::Enter) => return self.entered(*field),
            (Mode::Type(_), KeyCode::Char(c)) => {
                if std::mem::take(&mut self.is_proposed) {
                    self.text.clear();
                }
                self.text.push(c);
            }
            // Backspace edits the suggested text instead of replacing it.
            (Mode::Type(_), KeyCode::Backspace) => {
                self.is_proposed = false;
                self.text.pop();
            }
            (Mode::Confirm(_), KeyCode::Enter) => {
                self.reason.clear();
                return Wish::Make;
            }
            _ => {}
        }
        Wish::Nothing
    }

    fn choose(&mut self, code: KeyCode, regions: &[(String, u16)]) -> Wish {
        let at = self.place(regions.iter().map(|(id, _)| id.as_str()));
        let mut select = |at: usize| {
            self.selected = regions.get(at).map_or_else(String::new, |(id, _)| id.clone());
        };
        match code {
            KeyCode::Char('q') | KeyCode::Esc => return Wish::Quit,
            KeyCode::Down | KeyCode::Char('j') => {
                select((at + 1).min(regions.len().saturating_sub(1)))
            }
            KeyCode::Up | KeyCode::Char('k') => select(at.saturating_sub(1)),
            KeyCode::Char('e') => self.ask(Field::Name, self.asked[0].clone()),
            KeyCode::Char(letter) => {
                let Some((region, weight)) = regions.get(at) else {
                    return Wish::Nothing;
                };
                let (action, field, text) = match letter {
                    'd' => ("drain", Field::Lasts, "1h".to_owned()),
                    'w' => ("weight", Field::Weight, weight.to_string()),
                    'c' => ("clear", Field::Reason, self.reason.clone()),
                    _ => return Wish::Nothing,
                };
                let (region, action) = (region.clone(), action.to_owned());
                self.form = ChangeForm { region, action, ..ChangeForm::default() };
                self.ask(field, text);
            }
            _ => {}
        }
        Wish::Nothing
    }

    /// Returns the index of the selected region in `regions`, or 0 if it is not listed.
    pub(super) fn place<'r>(&self, mut regions: impl Iterator<Item = &'r str>) -> usize {
        regions.position(|id| id == self.selected).unwrap_or(0)
    }

    fn ask(&mut self, field: Field, text: String) {
        (self.mode, self.text, self.is_proposed) = (Mode::Type(field), text, true);
        self.refused = None;
    }

    /// Accepts the text of a field, and moves to the next field or returns the resulting action.
    fn entered(&mut self, field: Field) -> Wish {
        let text = self.text.trim().to_owned();
        if text.is_empty() {
            return Wish::Nothing;
        }
        self.refused = field.check(&text).err();
        if self.refused.is_some() {
            return Wish::Nothing;
        }
        let [name, client] = &mut self.asked;
        match field {
            Field::Lasts => self.form.lasts = text,
            Field::Weight => self.form.weight = text,
            Field::Reason => (self.form.reason, self.reason) = (text.clone(), text),
            Field::Name => *name = text,
            Field::Client => *client = text,
        }
        match field {
            Field::Lasts | Field::Weight => self.ask(Field::Reason, self.reason.clone()),
            Field::Name => self.ask(Field::Client, self.asked[1].clone()),
            Field::Reason => return Wish::Preview,
            Field::Client => return Wish::Explain,
        }
        Wish::Nothing
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn typed(board: &mut Board, keys: &str) -> Wish {
        let regions = [("fra".to_owned(), 60), ("iad".to_owned(), 30)];
        let mut last = Wish::Nothing;
        for c in keys.chars() {
            let code = match c {
                '\n' => KeyCode::Enter,
                '<' => KeyCode::Backspace,
                '!' => KeyCode::Esc,
                c => KeyCode::Char(c),
            };
            last = board.key(KeyEvent::new(code, KeyModifiers::NONE), &regions);
        }
        last
    }

    #[test]
    fn a_drain_is_filled_in_previewed_and_made() {
        let mut board = Board::default();
        assert!(matches!(typed(&mut board, "jjd30m\n\nINC-1\n"), Wish::Preview));
        let form = &board.form;
        assert_eq!(
            [&form.region, &form.action, &form.lasts, &form.reason],
            ["iad", "drain", "30m", "INC-1"]
        );
        board.mode = Mode::Confirm(Vec::new());
        assert!(matches!(typed(&mut board, "x"), Wish::Nothing), "only Enter applies the change");
        assert!(matches!(typed(&mut board, "\n"), Wish::Make));
        assert!(
            matches!(typed(&mut board, "!"), Wish::Nothing) && matches!(board.mode, Mode::Look)
        );
    }

    #[test]
    fn a_refused_value_is_asked_again_and_the_reason_stays() {
        let mut board = Board::default();
        assert!(matches!(typed(&mut board, "w9999\n"), Wish::Nothing));
        assert!(board.refused.is_some() && matches!(board.mode, Mode::Type(Field::Weight)));
        assert!(matches!(typed(&mut board, "<<\nINC-1\n"), Wish::Preview));
        assert_eq!((&*board.form.weight, &*board.form.reason), ("99", "INC-1"));
        // After the cluster refuses the change, the next attempt suggests the same reason.
        board.mode = Mode::Read(Topic::Refused, Vec::new());
        assert!(matches!(typed(&mut board, "!jd\n\n"), Wish::Preview));
        assert_eq!((&*board.form.region, &*board.form.reason), ("iad", "INC-1"));
    }

    #[test]
    fn a_weight_begins_with_that_of_now_and_letters_in_a_reason_are_no_commands() {
        let mut board = Board::default();
        assert!(matches!(typed(&mut board, "w<5\nquit\n"), Wish::Preview));
        assert_eq!((&*board.form.weight, &*board.form.reason), ("65", "quit"));
        board.mode = Mode::Look;
        assert!(matches!(typed(&mut board, "ewww.shop.example\n10.9.0.1\n"), Wish::Explain));
        assert_eq!(board.asked, ["www.shop.example", "10.9.0.1"]);
        board.mode = Mode::Look;
        assert!(matches!(typed(&mut board, "q"), Wish::Quit));
    }
}
