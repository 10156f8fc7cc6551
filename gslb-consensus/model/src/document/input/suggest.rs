//! "Did you mean ...?" suggestions for misspelled words.

/// Fields that newcomers expect, each with a field that identifies the table, and a hint.
const EXPECTED_FIELDS: [(&str, &str, &str); 6] = [
    ("search_string", "body", "use body for a text that the response must contain"),
    ("failure_threshold", "fall", "use fall for the number of failed probes"),
    ("success_threshold", "rise", "use rise for the number of passed probes"),
    ("insecure", "verify", "use verify = false to accept any certificate"),
    ("weights", "kind", "set weights in the pool, or weight in each region"),
    ("fallback", "policy", "set all_down = \"fallback\" and fallback in the name's policy"),
];

/// Returns a hint, as a sentence, for an unknown field of a table that has the `known` fields.
pub(super) fn field_hint(typed: &str, known: &[&str]) -> Option<String> {
    for (expected, neighbour, hint) in EXPECTED_FIELDS {
        if typed == expected && known.contains(&neighbour) {
            return Some(format!("{hint}."));
        }
    }
    closest(typed, known.iter().copied()).map(|field| format!("did you mean {field}?"))
}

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
