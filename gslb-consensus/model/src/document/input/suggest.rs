//! "Did you mean ...?" suggestions for misspelled words.

/// Returns the known word of which `typed` is most likely a misspelling or a prefix.
pub fn closest<'k>(typed: &str, known: impl IntoIterator<Item = &'k str>) -> Option<&'k str> {
    let typed = typed.to_lowercase();
    let length = typed.chars().count();
    if length < 3 {
        return None;
    }
    let alike = known.into_iter().filter_map(|word| {
        let lower = word.to_lowercase();
        let mistakes = strsim::damerau_levenshtein(&typed, &lower);
        (mistakes <= length.div_ceil(4) || lower.starts_with(&typed)).then_some((mistakes, word))
    });
    alike.min().map(|(_, word)| word)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_misspelling_is_found_and_another_word_is_not() {
        for (typed, meant) in [
            ("wieght", Some("weight")),
            ("Mumbay", Some("Mumbai")),
            ("far", Some("fra")),
            ("frankfurt", Some("Frankfurt am Main")),
            ("colour", None),
            ("eu", None),
            ("", None),
        ] {
            let known = ["weight", "id", "us", "fra", "Mumbai", "Frankfurt am Main", "Munich"];
            assert_eq!(closest(typed, known), meant, "{typed}");
        }
    }
}
