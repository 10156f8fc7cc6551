//! The input state of `gslbctl top`: the selected region, the text fields and the key handling.

use crate::CtlError;
use crate::change::ChangeForm;
use crate::traffic::set_weight;
use gslb_model::document::units::parse_ms;
use ratatui::crossterm::event::{KeyCode, KeyEvent, KeyModifiers};

/// The input field that is being edited.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Field {
    Duration,
    Weight,
    Reason,
    Name,
    Client,
}

impl Field {
    /// Returns the prompt that precedes the field.
    pub(super) fn prompt(self) -> &'static str {
        match self {
            Self::Duration => "for how long",
            Self::Weight => "weight",
            Self::Reason => "reason",
            Self::Name => "name",
            Self::Client => "client address",
        }
    }

    /// Validates the text of a duration or a weight. The cluster validates all other fields.
    fn check(self, text: &str) -> Result<(), String> {
        match self {
            Self::Duration => parse_ms(text).map(drop).map_err(|error| error.to_string()),
            Self::Weight => set_weight::weight(text).map(drop),
            Self::Reason | Self::Name | Self::Client => Ok(()),
        }
    }
}

/// The input mode, which determines what the keys do.
#[derive(Debug, Default)]
pub(super) enum Mode {
    /// Selecting a region and an action.
    #[default]
    Browse,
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
pub(super) enum Action {
    Nothing,
    Quit,
    /// Preview the effect of the change.
    Preview,
    Apply,
    Explain,
}

/// The state of the user's input.
#[derive(Debug, Default)]
pub(super) struct InputState {
    pub(super) mode: Mode,
    /// The ID of the selected region, which stays selected when the list is reordered. Empty selects the first region.
    pub(super) selected: String,
    /// The text in the current field.
    pub(super) text: String,
    /// Whether the text is a suggested default, which the first typed character replaces.
    is_suggested: bool,
    /// The validation error for the current text, if there is one.
    pub(super) error: Option<String>,
    /// The last reason that the user entered. It is suggested again until a change is applied.
    reason: String,
    /// The change, as far as the user has filled it in.
    pub(super) form: ChangeForm,
    /// The DNS name and the client address to explain.
    pub(super) explain_input: [String; 2],
}

impl InputState {
    /// Handles a key press. `regions` holds the IDs and weights of the listed regions.
    pub(super) fn handle_key(&mut self, key: KeyEvent, regions: &[(String, u16)]) -> Action {
        if key.modifiers.contains(KeyModifiers::CONTROL) {
            return if key.code == KeyCode::Char('c') { Action::Quit } else { Action::Nothing };
        }
        match (&self.mode, key.code) {
            (Mode::Browse, code) => return self.choose(code, regions),
            (_, KeyCode::Esc) | (Mode::Read(..), _) => self.mode = Mode::Browse,
            (Mode::Type(field), KeyCode::Enter) => return self.submit_field(*field),
            (Mode::Type(_), KeyCode::Char(c)) => {
                if std::mem::take(&mut self.is_suggested) {
                    self.text.clear();
                }
                self.text.push(c);
            }
            // Backspace edits the suggested text instead of replacing it.
            (Mode::Type(_), KeyCode::Backspace) => {
                self.is_suggested = false;
                self.text.pop();
            }
            (Mode::Confirm(_), KeyCode::Enter) => {
                self.reason.clear();
                return Action::Apply;
            }
            _ => {}
        }
        Action::Nothing
    }

    fn choose(&mut self, code: KeyCode, regions: &[(String, u16)]) -> Action {
        let at = self.selected_index(regions.iter().map(|(id, _)| id.as_str()));
        let mut select = |at: usize| {
            self.selected = regions.get(at).map_or_else(String::new, |(id, _)| id.clone());
        };
        match code {
            KeyCode::Char('q') | KeyCode::Esc => return Action::Quit,
            KeyCode::Down | KeyCode::Char('j') => {
                select((at + 1).min(regions.len().saturating_sub(1)))
            }
            KeyCode::Up | KeyCode::Char('k') => select(at.saturating_sub(1)),
            KeyCode::Char('e') => self.edit_field(Field::Name, self.explain_input[0].clone()),
            KeyCode::Char(letter) => {
                let Some((region, weight)) = regions.get(at) else {
                    return Action::Nothing;
                };
                let (action, field, text) = match letter {
                    'd' => ("drain", Field::Duration, "1h".to_owned()),
                    'w' => ("weight", Field::Weight, weight.to_string()),
                    'c' => ("clear", Field::Reason, self.reason.clone()),
                    _ => return Action::Nothing,
                };
                let (region, action) = (region.clone(), action.to_owned());
                let app = std::mem::take(&mut self.form.app);
                self.form = ChangeForm { region, action, app, ..ChangeForm::default() };
                self.edit_field(field, text);
            }
            _ => {}
        }
        Action::Nothing
    }

    /// Returns the index of the selected region in `regions`, or 0 if it is not listed.
    pub(super) fn selected_index<'r>(&self, mut regions: impl Iterator<Item = &'r str>) -> usize {
        regions.position(|id| id == self.selected).unwrap_or(0)
    }

    fn edit_field(&mut self, field: Field, text: String) {
        (self.mode, self.text, self.is_suggested) = (Mode::Type(field), text, true);
        self.error = None;
    }

    /// Accepts the text of a field, and moves to the next field or returns the resulting action.
    fn submit_field(&mut self, field: Field) -> Action {
        let text = self.text.trim().to_owned();
        if text.is_empty() {
            return Action::Nothing;
        }
        self.error = field.check(&text).err();
        if self.error.is_some() {
            return Action::Nothing;
        }
        let [name, client] = &mut self.explain_input;
        match field {
            Field::Duration => self.form.lasts = text,
            Field::Weight => self.form.weight = text,
            Field::Reason => (self.form.reason, self.reason) = (text.clone(), text),
            Field::Name => *name = text,
            Field::Client => *client = text,
        }
        match field {
            Field::Duration | Field::Weight => self.edit_field(Field::Reason, self.reason.clone()),
            Field::Name => self.edit_field(Field::Client, self.explain_input[1].clone()),
            Field::Reason => return Action::Preview,
            Field::Client => return Action::Explain,
        }
        Action::Nothing
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::assert_matches;

    fn press_keys(board: &mut InputState, keys: &str) -> Action {
        let regions = [("fra".to_owned(), 60), ("iad".to_owned(), 30)];
        let mut last = Action::Nothing;
        for c in keys.chars() {
            let code = match c {
                '\n' => KeyCode::Enter,
                '<' => KeyCode::Backspace,
                '!' => KeyCode::Esc,
                c => KeyCode::Char(c),
            };
            last = board.handle_key(KeyEvent::new(code, KeyModifiers::NONE), &regions);
        }
        last
    }

    #[test]
    fn drain_is_entered_previewed_and_applied() {
        let mut board = InputState::default();
        assert_matches!(press_keys(&mut board, "jjd30m\n\nINC-1\n"), Action::Preview);
        let form = &board.form;
        assert_eq!(
            [&form.region, &form.action, &form.lasts, &form.reason],
            ["iad", "drain", "30m", "INC-1"]
        );
        board.mode = Mode::Confirm(Vec::new());
        assert!(
            matches!(press_keys(&mut board, "x"), Action::Nothing),
            "only Enter applies the change"
        );
        assert_matches!(press_keys(&mut board, "\n"), Action::Apply);
        assert!(
            matches!(press_keys(&mut board, "!"), Action::Nothing)
                && matches!(board.mode, Mode::Browse)
        );
    }

    #[test]
    fn invalid_value_is_rejected_and_reason_kept() {
        let mut board = InputState::default();
        assert_matches!(press_keys(&mut board, "w9999\n"), Action::Nothing);
        assert!(board.error.is_some() && matches!(board.mode, Mode::Type(Field::Weight)));
        assert_matches!(press_keys(&mut board, "<<\nINC-1\n"), Action::Preview);
        assert_eq!((&*board.form.weight, &*board.form.reason), ("99", "INC-1"));
        // After the cluster refuses the change, the next attempt suggests the reason that the user entered before.
        board.mode = Mode::Read(Topic::Refused, Vec::new());
        assert_matches!(press_keys(&mut board, "!jd\n\n"), Action::Preview);
        assert_eq!((&*board.form.region, &*board.form.reason), ("iad", "INC-1"));
    }

    #[test]
    fn weight_is_prefilled_and_text_ignores_shortcuts() {
        let mut board = InputState::default();
        assert_matches!(press_keys(&mut board, "w<5\nquit\n"), Action::Preview);
        assert_eq!((&*board.form.weight, &*board.form.reason), ("65", "quit"));
        board.mode = Mode::Browse;
        assert_matches!(press_keys(&mut board, "ewww.shop.example\n10.9.0.1\n"), Action::Explain);
        assert_eq!(board.explain_input, ["www.shop.example", "10.9.0.1"]);
        board.mode = Mode::Browse;
        assert_matches!(press_keys(&mut board, "q"), Action::Quit);
    }
}
