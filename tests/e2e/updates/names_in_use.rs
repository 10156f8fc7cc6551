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

#[test]
fn update_may_not_leave_only_a_text_record_at_a_name_in_use() {
    const NAME: &str = "owned.tenants.shop.example.";
    programs::need(&["nsupdate"]);
    let cluster = shared();
    let (operator, node) = (&cluster.operator, cluster.nodes[0].dns());
    let key = operator.run("key add owner --zone shop.example --type A --type TXT", &[]).out;
    let key = cluster.write("owner.key", key);
    let send = |lines: &[&str]| update(&cluster, 0, key.as_ref(), &lines.join("\n"));
    let add_address = format!("update add {NAME} 60 A 192.0.2.77");
    let delete_address = format!("update delete {NAME} A");
    let (is_accepted, output) = send(&[&add_address, &format!("update add {NAME} 60 TXT owner")]);
    assert!(is_accepted, "{output}");

    let owned = Query::new(NAME, "A");
    let query_and_preview = || {
        drop(owned.ask(node));
        let plan = operator.attempt("record remove owned.tenants.shop.example A --plan", &[]);
        plan.out + &plan.err
    };
    wait::until_matches("the name to be in use", query_and_preview, |text| {
        text.contains("--accept lost-answers")
    });

    // Updates share query rates for a moment, so the first ones may not see the queries yet.
    let delete_and_restore = || {
        let (_, output) = send(&[&delete_address]);
        assert!(send(&[&add_address]).0);
        query_and_preview();
        output
    };
    wait::until_matches("the refusal", delete_and_restore, |text| text.contains("REFUSED"));

    // external-dns replaces an address in one update, and deletes it together with its TXT record.
    let delete_text = format!("update delete {NAME} TXT owner");
    for second in [&add_address, &delete_text] {
        let (is_accepted, output) = send(&[&delete_address, second]);
        assert!(is_accepted, "{second}: {output}");
        assert_eq!(owned.ask(node).data().len(), 1);
    }
}
