//! Fetches the cluster status. Every command uses these methods, so every reply has a verdict.

use super::own_clock::check_signatures;
use super::{Client, REQUEST_TIMEOUT, STATUS_TIMEOUT};
use crate::Result;
use gslb_api::operations::GetStatus;
use gslb_api::{StatusParams, StatusReply};
use std::time::Duration;

impl Client {
    /// Fetches the cluster status, skipping nodes that respond slowly unless no other one responds.
    pub(crate) async fn status(&self) -> Result<StatusReply> {
        let params = StatusParams::default();
        match self.status_within(&params, STATUS_TIMEOUT).await {
            Err(error) if error.is_busy() => self.status_with(&params).await,
            reply => reply,
        }
    }

    /// Fetches the status with the usual timeout of a request.
    pub(crate) async fn status_with(&self, params: &StatusParams) -> Result<StatusReply> {
        self.status_within(params, REQUEST_TIMEOUT).await
    }

    /// Fetches the status with its own timeout.
    pub async fn status_within(
        &self,
        params: &StatusParams,
        timeout: Duration,
    ) -> Result<StatusReply> {
        let mut status: StatusReply = self.call_within(GetStatus, params, timeout).await?;
        // This serves the upgrade from 0.8, whose nodes send neither a verdict nor the levels of regions.
        if status.verdict.is_none() {
            status.judge();
        }
        check_signatures(&mut status);
        Ok(status)
    }
}
