//! Reads the file of an app, and sends it to the cluster.
//!
//! An app refers to the main file, so the node validates it. The text is sent as it is, and the node's messages have
//! the right line numbers.

use super::apply::fetch_main_file;
use super::traffic_file::{exported_revision, parse, read_text, shown_name};
use crate::client::Client;
use crate::{CtlError, Result};
use gslb_api::operations::{Operation, PutApp};
use gslb_api::{ConfigApplied, ConfigParams};
use gslb_model::document::{self, Extent, write_portable};
use gslb_model::{AppId, Fault};
use std::cell::Cell;
use std::path::Path;

#[derive(Debug)]
pub(crate) struct AppFile {
    app: AppId,
    text: String,
    /// The revision from which the file was exported, if its header has one.
    exported: Option<String>,
    /// The name of the file in messages. `None` if `text` is not the text of the file.
    shown: Option<String>,
}

impl AppFile {
    pub(super) async fn read(client: &Client, app: AppId, file: &Path) -> Result<Self> {
        let shown = shown_name(file);
        let text = read_text(file)
            .map_err(|reason| CtlError::Usage(format!("cannot read {shown}: {reason}")))?;
        let exported = exported_revision(&text);
        let refers_to_files = Cell::new(false);
        let note_reference = |_: &str| {
            refers_to_files.set(true);
            Err(String::new())
        };
        if document::read_new(&text, None, &note_reference).is_ok() || !refers_to_files.get() {
            return Ok(Self { app, text, exported, shown: Some(shown) });
        }
        // The node cannot read the other files, so include their content.
        let (main, _) = fetch_main_file(client).await?;
        let document = parse(file, &text, Some((&main, Extent::App(&app))));
        let own = document.map_err(|errors| CtlError::InvalidConfig(errors.0))?.config;
        Ok(Self { text: write_portable(&own), app, exported, shown: None })
    }

    /// Sends the app, or previews it if `params` requests a dry run.
    pub(super) async fn send(
        &self,
        client: &Client,
        params: &ConfigParams,
    ) -> Result<ConfigApplied> {
        let params = ConfigParams { exported: self.exported.clone(), ..params.clone() };
        match client.put_traffic_file(PutApp.at(&self.app), &params, self.text.clone()).await {
            Err(CtlError::Refused { body, .. }) if !body.faults.is_empty() => {
                Err(CtlError::InvalidConfig(self.locate(body.faults.clone())))
            }
            reply => reply,
        }
    }

    /// Adds the file name to the node's errors, and the line to those that lack one.
    fn locate(&self, errors: Vec<Fault>) -> Vec<Fault> {
        let Some(shown) = &self.shown else {
            return errors.into_iter().map(|error| Fault { line: None, ..error }).collect();
        };
        let (mut located, others): (Vec<_>, Vec<_>) =
            errors.into_iter().partition(|it| it.line.is_some());
        let no_files = |_: &str| Err(String::new());
        located.extend(document::locate(&self.text, None, &no_files, &Default::default(), others));
        located.into_iter().map(|error| Fault { file: Some(shown.clone()), ..error }).collect()
    }
}
