//! Tests that a DNS update cannot take a name in use from a steered wildcard.

use super::{shared, update};
use gslb_tests::client::Query;
use gslb_tests::{programs, wait};

#[test]
fn update_may_not_take_the_address_of_a_name_in_use() {
    programs::need(&["nsupdate"]);
    let cluster = shared();
    let (operator, node) = (&cluster.operator, cluster.nodes[0].dns());
    let key = operator.run("key add verify --zone shop.example --type TXT", &[]).out;
    let key = cluster.write("verify.key", key);
    let add_text = |label: &str| {
        let line = format!("update add {label}.tenants.shop.example. 60 TXT proof");
        update(&cluster, 0, key.as_ref(), &line)
    };

    // The finding of a preview shows that the node has counted the queries.
    let busy = Query::new("busy.tenants.shop.example.", "A");
    let query_and_preview = || {
        drop(busy.ask(node));
        let plan = operator.attempt("record set busy.tenants.shop.example TXT x --plan", &[]);
        plan.out + &plan.err
    };
    wait::until_matches("the name to be in use", query_and_preview, |text| {
        text.contains("--accept lost-answers")
    });

    let (is_accepted, output) = add_text("busy");
    assert!(!is_accepted && output.contains("REFUSED"), "{output}");
    for label in ["idle", "_acme-challenge.busy"] {
        let (is_accepted, output) = add_text(label);
        assert!(is_accepted, "{label}: {output}");
    }
    assert_eq!(busy.ask(node).data().len(), 1);
}
