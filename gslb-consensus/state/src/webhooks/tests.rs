//! Tests the webhooks and their outboxes.

use super::*;
use crate::bench::Bench;
use crate::tsig::SealTsigKeys;
use crate::{Command, Generation, RefusalCode, Revision, State};
use gslb_model::limits::{WEBHOOK_QUEUE_MAX, WEBHOOKS_MAX};

fn set(name: &str, app: Option<&str>) -> Command {
    let app = app.map(|app| app.parse().unwrap());
    let webhook = Some(NewWebhook { sealed: vec![1], host: "chat.example".to_owned(), app });
    Command::SetWebhook(SetWebhook { name: name.to_owned(), webhook, reason: String::new() })
}

fn queue(bench: &Bench, ids: std::ops::Range<usize>) -> Command {
    let message = |id: usize| Message { id: id.to_string(), at_ms: 0, body: "{}".to_owned() };
    Command::QueueMessages(QueueMessages {
        webhook: "ops".to_owned(),
        expected: (bench.state.outboxes["ops"].seen, Vec::new()),
        seen: Revision { index: bench.state.index + 1, ..bench.state.revision() },
        open: Vec::new(),
        expiries: None,
        messages: ids.map(message).collect(),
    })
}

fn note(message: &str, delivery: Delivery) -> Command {
    let (webhook, message) = ("ops".to_owned(), message.to_owned());
    Command::NoteDelivery(NoteDelivery { webhook, message, delivery })
}

#[test]
fn messages_are_queued_once_and_survive_a_corrected_url() {
    let mut bench = Bench::empty(Generation::NEWEST);
    bench.done(set("ops", None));
    let first = queue(&bench, 0..WEBHOOK_QUEUE_MAX);
    bench.done(first.clone());
    bench.refused_because(first, RefusalCode::Conflict, "another leader");
    assert_eq!(bench.state.outboxes["ops"].dropped, 0);
    bench.done(queue(&bench, WEBHOOK_QUEUE_MAX..WEBHOOK_QUEUE_MAX + 1));
    bench.done(note("1", Delivery::Dropped("HTTP 404".to_owned())));
    bench.done(note("2", Delivery::Gone));
    assert!(bench.state.outboxes["ops"].is_gone);
    assert_eq!(bench.state.outboxes["ops"].dropped, 2);

    bench.done(set("ops", None));
    assert!(!bench.state.outboxes["ops"].is_gone);
    bench.done(note("2", Delivery::Accepted));
    let outbox = &bench.state.outboxes["ops"];
    assert_eq!((outbox.messages[0].id.as_str(), outbox.dropped), ("3", 0));
    assert_eq!(State::decode(&bench.state.encode()).unwrap(), bench.state);
}

#[test]
fn webhooks_share_the_space_for_messages() {
    for (generation, webhooks, capacity) in [
        (Generation::FLOOR, 1, 50),
        (Generation::NEWEST, 25, WEBHOOK_QUEUE_MAX),
        (Generation::NEWEST, 100, 250),
    ] {
        let mut bench = Bench::empty(generation);
        bench.done(set("ops", None));
        for number in 1..webhooks {
            bench.done(set(&number.to_string(), None));
        }

        bench.done(queue(&bench, 0..capacity + 1));
        let outbox = &bench.state.outboxes["ops"];
        assert_eq!((outbox.messages.len(), outbox.dropped), (capacity, 1));
    }
}

#[test]
fn webhooks_are_limited_and_resealed() {
    let mut bench = Bench::empty(Generation::NEWEST);
    bench.refused_because(set("team", Some("shop")), RefusalCode::NotFound, "no app shop");
    for number in 0..WEBHOOKS_MAX {
        bench.done(set(&number.to_string(), None));
    }
    bench.refused_because(set("more", None), RefusalCode::Limit, "at most");
    let seal = |count: usize| {
        let services = (0..count).map(|number| (format!("webhook {number}"), vec![2])).collect();
        Command::SealTsigKeys(SealTsigKeys { sealed: [].into(), reason: String::new(), services })
    };
    bench.refused_because(seal(1), RefusalCode::Conflict, "meanwhile");
    bench.done(seal(WEBHOOKS_MAX));
    assert!(bench.state.webhooks.values().all(|webhook| webhook.sealed == [2]));
}
