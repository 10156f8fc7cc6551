//! The filter that applies to all pages. It is the URL parameter `q`, which every link and form passes on.

use reqwest::Url;

const PARAMETER: &str = "q";
/// The parameters with the page number of a list.
const PAGE_PARAMETERS: [&str; 3] = ["page", "pools", "settings"];

#[derive(Debug, Default)]
pub(super) struct Filter {
    text: String,
    /// The words of `text`, in lower case.
    words: Vec<String>,
    /// The names and values of the page's other URL parameters, which a change of the filter preserves.
    pub(super) other_parameters: Vec<(String, String)>,
}

impl Filter {
    pub(super) fn new(text: &str) -> Self {
        let words = text.split([' ', ',']).filter(|word| !word.is_empty());
        let words = words.map(str::to_lowercase).collect();
        Self { text: text.trim().to_owned(), words, other_parameters: Vec::new() }
    }

    /// Reads the filter from the names and values of a page's URL parameters.
    pub(super) fn from_parameters(all: Vec<(String, String)>) -> Self {
        let (own, other_parameters): (Vec<_>, _) =
            all.into_iter().partition(|(name, _)| name == PARAMETER);
        Self { other_parameters, ..Self::new(own.last().map_or("", |(_, text)| text)) }
    }

    pub(super) fn text(&self) -> &str {
        &self.text
    }

    /// Returns the value of another parameter of the page's URL.
    pub(super) fn parameter(&self, name: &str) -> Option<&str> {
        let (_, value) = self.other_parameters.iter().find(|(other, _)| other == name)?;
        Some(value)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.words.is_empty()
    }

    /// Returns whether any word occurs in any field, ignoring case. An empty filter matches everything.
    pub(super) fn matches(&self, fields: impl IntoIterator<Item = impl AsRef<str>>) -> bool {
        let has_word = |field: String| self.words.iter().any(|word| field.contains(word));
        self.is_empty() || fields.into_iter().any(|field| has_word(field.as_ref().to_lowercase()))
    }

    /// Returns whether a word of the filter is a whole word of `state`, so that `signed` does not match `unsigned`.
    pub(super) fn names_state(&self, state: &str) -> bool {
        state.split(' ').any(|word| self.words.contains(&word.to_lowercase()))
    }

    /// Returns the parameters that a new filter keeps. Each list starts again on its first page.
    pub(super) fn kept_parameters(&self) -> impl Iterator<Item = &(String, String)> {
        self.other_parameters.iter().filter(|(name, _)| !PAGE_PARAMETERS.contains(&name.as_str()))
    }

    /// Returns the suffix that adds the filter to a URL without parameters.
    pub(super) fn query(&self) -> String {
        self.suffix('?')
    }

    /// Returns the suffix that adds the filter to a URL with parameters.
    pub(super) fn and_query(&self) -> String {
        self.suffix('&')
    }

    /// Returns the relative URL of the current page without the filter.
    pub(super) fn cleared(&self) -> String {
        let others = self.kept_parameters();
        format!("?{}", encode_query(others.map(|(name, value)| (name.as_str(), value.as_str()))))
    }

    fn suffix(&self, separator: char) -> String {
        match self.is_empty() {
            true => String::new(),
            false => format!("{separator}{}", encode_query([(PARAMETER, self.text())])),
        }
    }
}

/// Encodes names and values as the query of a URL.
pub(super) fn encode_query<'p>(parameters: impl IntoIterator<Item = (&'p str, &'p str)>) -> String {
    let url = Url::parse_with_params("https://console/", parameters).ok();
    url.as_ref().and_then(Url::query).unwrap_or_default().to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_word_matches_any_field() {
        let filter = Filter::new(" FRA, iad ");
        assert!(filter.matches(["up", "web-fra-1"]) && filter.matches(["IAD"]));
        assert!(!filter.matches(["sin", ""]));
        assert!(Filter::new(" , ").matches(["sin"]));
    }

    #[test]
    fn text_is_encoded_in_links() {
        assert_eq!(Filter::new("a&b=\"c #").query(), "?q=a%26b%3D%22c+%23");
        assert_eq!(Filter::new("").and_query(), "");
    }
}
