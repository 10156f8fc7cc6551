//! Checks the export of a configuration as canonical text.

use crate::configs::config;
use crate::tape::tape;
use gslb_model::{Config, check, document};
use proptest::prelude::*;
use proptest::strategy::ValueTree;

fn no_sources(path: &str) -> Result<Vec<u8>, String> {
    Err(format!("{path}: an export must not refer to other files"))
}

fn read(text: &str) -> Result<Config, TestCaseError> {
    document::read(text, None, &no_sources)
        .map_err(|errors| TestCaseError::fail(format!("{errors}\n{text}")))
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 200, failure_persistence: None, ..Default::default() })]

    #[test]
    fn export_round_trips(mut tape in tape(400)) {
        let config = config(&mut tape);
        prop_assume!(check::check(&config).0.is_empty());
        let text = document::write(&config);
        let again = read(&text)?;
        prop_assert_eq!(&again, &config, "{}", text);
        prop_assert_eq!(document::write(&again), text);
    }

    #[test]
    fn truncated_export_never_panics(mut tape in tape(200), cut in any::<prop::sample::Index>()) {
        let text = document::write(&config(&mut tape));
        let mut end = cut.index(text.len() + 1);
        while !text.is_char_boundary(end) {
            end -= 1;
        }
        if let Err(errors) = document::read(&text[..end], None, &no_sources) {
            prop_assert!(!errors.0.is_empty());
        }
    }
}

#[test]
fn most_generated_configs_are_valid() {
    let mut runner = proptest::test_runner::TestRunner::deterministic();
    let tapes = (0..200).map(|_| tape(400).new_tree(&mut runner).unwrap().current());
    let errors: Vec<String> =
        tapes.map(|mut tape| check::check(&config(&mut tape)).to_string()).collect();
    let valid = errors.iter().filter(|f| f.is_empty()).count();
    assert!(valid > 150, "{valid} of 200; {:?}", errors.iter().find(|f| !f.is_empty()));
}
