//! Sets the records that a mail provider prints: targets with capitals, and DKIM keys beside a steered wildcard.

use super::{shared, update};
use gslb_tests::client::Query;
use gslb_tests::programs;

#[test]
fn records_are_served_as_they_were_written() {
    programs::need(&["nsupdate"]);
    let (cluster, dir) = (shared(), tempfile::tempdir().unwrap());
    let (node, key) = (cluster.nodes[0].dns(), dir.path().join("mail.key"));
    // The key's name has the characters that end a string and a statement in a key file.
    let added = cluster.operator.run("key add --zone shop.example", &["mail\"; };"]);
    std::fs::write(&key, added.out).unwrap();
    let send = |lines: &str| {
        let (done, output) = update(&cluster, 0, &key, lines);
        assert!(done, "{lines}: {output}");
    };
    let data = |name: &str, rtype: &str| Query::new(name, rtype).ask(node).data();

    let (mail, dkim) = ("post.shop.example.", "s1._domainkey.t9.tenants.shop.example.");
    send(&format!(
        "update add {mail} 60 MX 10 MX.Shop.example.\nupdate add {dkim} 60 CNAME S1.Example.NET."
    ));
    assert_eq!(data("POST.SHOP.EXAMPLE.", "MX"), ["10 MX.Shop.example."]);
    assert_eq!(data(dkim, "CNAME"), ["S1.Example.NET."]);
    for name in ["t9", "other.t9", "_domainkey.t9"] {
        let steered = data(&format!("{name}.tenants.shop.example."), "A");
        assert_eq!(steered.len(), 1, "the wildcard still answers for {name}");
    }
    assert!(cluster.operator.run("record list", &[]).out.contains("10 MX.Shop.example."));

    send(&format!(
        "prereq yxrrset {mail} MX 10 mx.shop.EXAMPLE.\nupdate delete {mail} MX 10 mx.shop.example."
    ));
    assert_eq!(data(mail, "MX"), [""; 0]);
}
