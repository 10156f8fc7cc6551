//! Checks that a configuration is written to the Raft log only if all members support every field and every `kind`
//! value that it uses.

use crate::configs::config;
use crate::tape::tape;
use gslb_model::{check, document};
use gslb_state::command::PutConfig;
use gslb_state::{Command, Generation, Proposal};
use proptest::prelude::*;
use std::sync::Arc;

/// The traffic file tables, fields and `kind` values that members of format generation 13 support. Do not add new ones
/// here; declare their format generation in `gslb_model::check::since`.
const KNOWN: [&str; 10] = [
    "zones name file records",
    "regions id weight location bias capacity clients_per_answer",
    "monitors id kind interval timeout recheck fall rise cooldown hold invert quorum min_vantages min_regions vantages \
     allow port path host method status headers body body_regex http redirects server_name verify ca ca_file \
     expiry_days send expect query type rcode transport service of need",
    "pools id monitor endpoints min_healthy partial_weight slow_start brake",
    "endpoints id region address alias weight probe",
    "policies id filters max_answers all_down fallback fallback_pool",
    "filters kind rules order tiers spill trickle resume",
    "names name pool policy ttl ttl_min",
    "places prefix continent country subdivision city location",
    "kind http https tcp tls dns grpc grpcs icmp push calculated geo proximity failover weighted asn",
];

/// Returns the first field or `kind` value in `value` that format generation 13 does not support.
fn first_unknown(table: &str, value: &toml::Value) -> Option<String> {
    let known = KNOWN.iter().find_map(|line| line.strip_prefix(table)?.strip_prefix(' '))?;
    let is_known = |word: &str| known.split(' ').any(|known| known == word);
    match value {
        toml::Value::Array(items) => items.iter().find_map(|item| first_unknown(table, item)),
        toml::Value::String(word) => (!is_known(word)).then(|| word.clone()),
        toml::Value::Table(fields) => fields.iter().find_map(|(field, value)| {
            if is_known(field) {
                first_unknown(field, value)
            } else {
                Some(format!("{table}.{field}"))
            }
        }),
        _ => None,
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 300, failure_persistence: None, ..Default::default() })]

    #[test]
    fn old_members_get_no_unknown_fields(mut tape in tape(400)) {
        let config = config(&mut tape);
        let put = Proposal::from(Command::PutConfig(PutConfig::new(Arc::new(config.clone()))));
        for generation in ["1", "2", "13"] {
            let generation: Generation = generation.parse().unwrap();
            let is_known = check::unsupported_by(generation, &config).0.is_empty();
            prop_assert!(is_known || !put.is_known_in(generation), "{generation}");
        }
        if put.is_known_in(Generation::THIRTEENTH) {
            let text: toml::Table = document::write(&config).parse().unwrap();
            for (table, value) in &text {
                prop_assert_eq!(first_unknown(table, value), None);
            }
        }
    }
}
