//! "Did you mean ...?" suggestions for misspelled words.

/// Returns the known word of which `typed` is most likely a misspelling or a prefix.
pub fn closest<'k>(typed: &str, known: impl IntoIterator<Item = &'k str>) -> Option<&'k str> {
    let typed = typed.to_lowercase();
    let length = typed.chars().count();
    if length < 3 {
        return None;
    }
    let candidates = known.into_iter().filter_map(|word| {
        let lower = word.to_lowercase();
        let distance = strsim::damerau_levenshtein(&typed, &lower);
        (distance <= length.div_ceil(4) || lower.starts_with(&typed)).then_some((distance, word))
    });
    candidates.min().map(|(_, word)| word)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn suggests_only_similar_words() {
        for (typed, expected) in [
            ("wieght", Some("weight")),
            ("Mumbay", Some("Mumbai")),
            ("far", Some("fra")),
            ("frankfurt", Some("Frankfurt am Main")),
            ("colour", None),
            ("eu", None),
            ("", None),
        ] {
            let known = ["weight", "id", "us", "fra", "Mumbai", "Frankfurt am Main", "Munich"];
            assert_eq!(closest(typed, known), expected, "{typed}");
        }
    }
}
