//! Copies the nodes' warnings about takeovers and emergency changes to the journal.

use crate::journal::Journal;
use std::fmt::Debug;
use std::sync::Arc;
use tracing::field::Field;
use tracing::level_filters::LevelFilter;
use tracing::span::{Attributes, Id, Record};
use tracing::{Event, Level, Metadata, Subscriber};

pub(super) struct NodeLog(pub(super) Arc<Journal>);

impl Subscriber for NodeLog {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        let is_relevant = |module: &&str| metadata.target().contains(*module);
        metadata.is_event()
            && *metadata.level() <= Level::WARN
            && ["takeover", "emergency", "supervisor"].iter().any(is_relevant)
    }

    fn max_level_hint(&self) -> Option<LevelFilter> {
        Some(LevelFilter::WARN)
    }

    fn event(&self, event: &Event<'_>) {
        let mut fields = Vec::new();
        event.record(&mut |field: &Field, value: &dyn Debug| {
            fields.push(format!("{field}={value:?}"));
        });
        self.0.log(format_args!("    a node logs: {}", fields.join(" ")));
    }

    fn new_span(&self, _: &Attributes<'_>) -> Id {
        Id::from_u64(1)
    }

    fn record(&self, _: &Id, _: &Record<'_>) {}

    fn record_follows_from(&self, _: &Id, _: &Id) {}

    fn enter(&self, _: &Id) {}

    fn exit(&self, _: &Id) {}
}
