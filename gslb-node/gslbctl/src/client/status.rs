//! Fetches the cluster status.

use super::own_clock::check_signatures;
use super::{Client, REQUEST_TIMEOUT, STATUS_TIMEOUT, is_not_modified, json};
use crate::{CtlError, Result};
use gslb_api::operations::GetStatus;
use gslb_api::{MEASUREMENT_HEADER, StatusParams, StatusReply};
use reqwest::header::{ETAG, HeaderValue};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// A status, and the entity tag by which its node recognizes it.
#[derive(Clone)]
pub(crate) struct TaggedStatus {
    pub(crate) status: Arc<StatusReply>,
    tag: Option<HeaderValue>,
    /// Identifies the node's measurements. A node of version 0.9 changes the tag instead.
    measurement: Option<HeaderValue>,
    /// The time at which `status.now_ms` was current.
    received: Instant,
}

impl TaggedStatus {
    /// Returns the status after the node has confirmed its content. After a new measurement, that is a new object with
    /// the current time, so that pages update their ages and their other data.
    fn confirmed(&self, measurement: Option<HeaderValue>, now: Instant) -> Self {
        if measurement == self.measurement {
            return self.clone();
        }

        let mut status = StatusReply::clone(&self.status);
        let passed_ms = now.duration_since(self.received).as_millis();
        status.now_ms = status.now_ms.saturating_add(passed_ms.try_into().unwrap_or(u64::MAX));
        Self { status: Arc::new(status), tag: self.tag.clone(), measurement, received: now }
    }
}

impl Client {
    /// Fetches the cluster status, skipping nodes that respond slowly unless no other one responds.
    pub(crate) async fn status(&self) -> Result<StatusReply> {
        Ok(Arc::unwrap_or_clone(self.status_since(None).await?.status))
    }

    /// Like [`Self::status`], but returns the `known` status if the node confirms that it is still current.
    pub(crate) async fn status_since(&self, known: Option<&TaggedStatus>) -> Result<TaggedStatus> {
        let params = StatusParams::default();
        match self.tagged_status(&params, STATUS_TIMEOUT, known).await {
            Err(error) if error.is_busy() => {
                self.tagged_status(&params, REQUEST_TIMEOUT, known).await
            }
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
        Ok(Arc::unwrap_or_clone(self.tagged_status(params, timeout, None).await?.status))
    }

    async fn tagged_status(
        &self,
        params: &StatusParams,
        timeout: Duration,
        known: Option<&TaggedStatus>,
    ) -> Result<TaggedStatus> {
        let client = Self { known_tag: known.and_then(|known| known.tag.clone()), ..self.clone() };
        let response = client.send(GetStatus.into(), params, &None, timeout).await?;
        let measurement = response.headers().get(MEASUREMENT_HEADER).cloned();
        let received = Instant::now();
        if let Some(known) = known
            && is_not_modified(&response)
        {
            return Ok(known.confirmed(measurement, received));
        }

        let tag = response.headers().get(ETAG).cloned();
        let mut status: StatusReply = json(response).await?;
        if status.verdict.is_none() {
            let problem = "the node is older than 0.9: use the gslbctl of its version";
            return Err(CtlError::Response(problem.to_owned()));
        }
        check_signatures(&mut status);
        Ok(TaggedStatus { status: Arc::new(status), tag, measurement, received })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_replies;
    use serde_json::json;

    #[test]
    fn confirmed_status_gets_the_current_time_after_a_new_measurement() {
        let known = TaggedStatus {
            status: Arc::new(test_replies::status(&json!({ "now_ms": 1_000 }))),
            tag: None,
            measurement: Some(HeaderValue::from_static("1")),
            received: Instant::now(),
        };
        let later = known.received + Duration::from_secs(3);

        let same = known.confirmed(known.measurement.clone(), later);
        assert!(Arc::ptr_eq(&same.status, &known.status));

        let measured_again = known.confirmed(Some(HeaderValue::from_static("2")), later);
        assert_eq!(measured_again.status.now_ms, 4_000);
    }
}
