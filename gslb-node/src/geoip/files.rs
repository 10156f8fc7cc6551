//! The place data: loaded at the start, loaded again when a file is replaced.

use geo::PlaceTable;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

use super::tables::PlaceTables;
use crate::telemetry::Metrics;
use crate::watched_files::WatchedFiles;
use gslb_clock as clock;

/// How often the files are looked at.
const LOOK: Duration = Duration::from_secs(1);

/// Keeps the place table in line with the files, and keeps the old one when they are no good.
pub(crate) struct PlaceFiles {
    files: WatchedFiles,
    /// Where other files come from, if they do.
    source: Option<watch::Receiver<Vec<PathBuf>>>,
    pub(crate) tables: watch::Sender<PlaceTables>,
    pub(crate) reports: watch::Sender<PlaceReport>,
    metrics: Metrics,
}

impl PlaceFiles {
    /// Knows which files there are, and no place yet: [`Self::load_first`] does the rest.
    pub(crate) fn new(files: &[PathBuf], metrics: &Metrics) -> Self {
        let table = PlaceTable::empty();
        Self {
            files: WatchedFiles::new(files.to_vec()),
            source: None,
            reports: watch::Sender::new(report_of(&table, &[])),
            tables: watch::Sender::new(PlaceTables::new(table)),
            metrics: metrics.clone(),
        }
    }

    /// Takes other files in the place of these whenever `source` has some.
    pub(crate) fn with_source(mut self, source: watch::Receiver<Vec<PathBuf>>) -> Self {
        self.source = Some(source);
        self
    }

    /// Loads the files, or the built-in table if there are none.
    ///
    /// Files that are missing or corrupt keep no node from starting: it answers by the default order of
    /// each name and says so, until there is a good file.
    pub(crate) fn load_first(&mut self) {
        match read(&self.files.paths) {
            Ok(table) => self.use_from_now_on(table),
            Err(error) => {
                tracing::error!(%error, "no place data: every client is treated as unknown");
                self.note_refused(error.to_string());
            }
        }
        tracing::info!(data = self.tables.borrow().own.edition().label, "place data");
    }

    pub(crate) async fn follow(mut self) {
        if self.files.paths.is_empty() && self.source.is_none() {
            return std::future::pending().await;
        }
        let mut ticks = clock::ticks(LOOK);
        loop {
            ticks.tick().await;
            if let Some(source) = &mut self.source
                && source.has_changed().unwrap_or(false)
            {
                self.files.paths = source.borrow_and_update().clone();
            }
            if self.files.are_new() {
                self.load().await;
            }
        }
    }

    async fn load(&mut self) {
        let files = self.files.paths.clone();
        let read = tokio::task::spawn_blocking(move || read(&files)).await;
        if !self.files.note_read() {
            return;
        }
        let why = match read {
            Ok(Ok(table)) => {
                tracing::info!(data = table.edition().label, "new place data");
                return self.use_from_now_on(table);
            }
            Ok(Err(error)) => error.to_string(),
            Err(error) => error.to_string(),
        };
        tracing::error!(error = why, "new place data rejected; still using the old data");
        self.note_refused(why);
    }

    fn use_from_now_on(&self, table: PlaceTable) {
        self.reports.send_replace(report_of(&table, &self.files.paths));
        self.tables.send_modify(|tables| tables.own = Arc::new(table));
    }

    fn note_refused(&self, why: String) {
        self.metrics.places_refused();
        self.reports.send_modify(|report| report.refused = Some(why));
    }
}

/// What has become of the files.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct PlaceReport {
    /// Which data is used; equal on all nodes that decide alike.
    pub(crate) edition: String,
    pub(crate) label: String,
    /// When it was built, s since 1970; 0 if that is not known.
    pub(crate) built_s: u64,
    /// The files, in their order; none: the built-in table.
    pub(crate) files: Vec<PathBuf>,
    /// Why what the files hold now was refused, while the data before is kept.
    pub(crate) refused: Option<String>,
    /// Which rollout it has loaded that is to come next.
    pub(crate) next: Option<u64>,
}

/// The table of the files, or the built-in one if there are none.
fn read(files: &[PathBuf]) -> Result<PlaceTable, geo::LoadError> {
    if files.is_empty() { Ok(PlaceTable::builtin()) } else { PlaceTable::load(files) }
}

pub(crate) fn report_of(table: &PlaceTable, files: &[PathBuf]) -> PlaceReport {
    let edition = table.edition();
    PlaceReport {
        edition: edition.id.to_string(),
        label: edition.label.clone(),
        built_s: edition.build_epoch_s,
        files: files.to_vec(),
        refused: None,
        next: None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;

    #[test]
    fn without_files_the_built_in_table_is_used_and_called_coarse() {
        let mut places = PlaceFiles::new(&[], &Metrics::default());
        places.load_first();
        let report = places.reports.borrow().clone();
        assert!(report.label.contains("coarse"), "{report:?}");
        assert_eq!(report.refused, None);
    }

    #[tokio::test(start_paused = true)]
    async fn a_file_that_is_no_good_is_refused_and_the_table_before_kept() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("city.mmdb");
        let metrics = Metrics::default();
        let mut places = PlaceFiles::new(std::slice::from_ref(&file), &metrics);
        places.load_first();
        let (tables, mut reports) = (places.tables.subscribe(), places.reports.subscribe());
        assert!(reports.borrow_and_update().refused.as_ref().unwrap().contains("cannot be read"));
        let follow = tokio::spawn(places.follow());
        fs::write(&file, "no database").unwrap();
        let sound = |r: &PlaceReport| r.refused.as_ref().is_some_and(|w| w.contains("not a valid"));
        reports.wait_for(sound).await.unwrap();
        assert!(!tables.has_changed().unwrap());
        assert!(metrics.encode().contains("gslb_place_data_refused_total 2"));
        follow.abort();
    }
}
