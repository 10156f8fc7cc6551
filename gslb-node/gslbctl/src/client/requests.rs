//! The client's methods, one for each form of operation. The declaration of an operation determines the HTTP method,
//! the path, and the types of the request and the reply.

use super::{Client, Payload, REQUEST_TIMEOUT, connect_error, json, root_cause};
use crate::{ConnectError, CtlError, Result};
use gslb_api::operations::{
    Binary, GetIdentity, MakeChange, Operation, PlanChange, RemoveNode, Target, TrafficText,
};
use gslb_api::{Applied, ChangeRequest, ConfigApplied, ConfigParams, PlanReply};
use gslb_model::limits::TIMEOUT_MS_MAX;
use jiff::fmt::rfc2822::DateTimeParser;
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::time::Duration;

/// The request timeout for a large change. It includes the time in which the cluster test-compiles the change before
/// committing it.
pub(crate) const LARGE_CHANGE_TIMEOUT: Duration = Duration::from_secs(180);
/// The request timeout for a traffic file. It adds one probe and one retry with the longest timeout of a monitor.
const APPLY_TIMEOUT: Duration =
    LARGE_CHANGE_TIMEOUT.saturating_add(Duration::from_millis(2 * TIMEOUT_MS_MAX));

/// The timeout for transferring a file of up to a gigabyte.
const FILE_TIMEOUT: Duration = Duration::from_secs(1_800);
/// A download fails if no data arrives for this long.
const CHUNK_TIMEOUT: Duration = Duration::from_secs(60);

impl Client {
    /// Calls an operation that has no body, with the default parameters.
    pub async fn get<O>(&self, target: impl Into<Target<O>>) -> Result<O::Reply>
    where
        O: Operation<Query: Serialize + Default, Body = (), Reply: DeserializeOwned>,
    {
        self.get_with(target, &O::Query::default()).await
    }

    /// Calls an operation that has no body.
    pub async fn get_with<O>(
        &self,
        target: impl Into<Target<O>>,
        params: &O::Query,
    ) -> Result<O::Reply>
    where
        O: Operation<Query: Serialize, Body = (), Reply: DeserializeOwned>,
    {
        self.call_within(target, params, REQUEST_TIMEOUT).await
    }

    /// Calls an operation that has no body, with its own timeout.
    pub(crate) async fn call_within<O>(
        &self,
        target: impl Into<Target<O>>,
        params: &O::Query,
        timeout: Duration,
    ) -> Result<O::Reply>
    where
        O: Operation<Query: Serialize, Body = (), Reply: DeserializeOwned>,
    {
        json(self.send(target.into(), params, &None, timeout).await?).await
    }

    /// Calls an operation that has a JSON body.
    pub(crate) async fn submit<O>(
        &self,
        target: impl Into<Target<O>>,
        body: &O::Body,
    ) -> Result<O::Reply>
    where
        O: Operation<Query = (), Body: Serialize, Reply: DeserializeOwned>,
    {
        self.submit_within(target, body, REQUEST_TIMEOUT).await
    }

    /// Calls an operation that has a JSON body, with its own timeout.
    pub(crate) async fn submit_within<O>(
        &self,
        target: impl Into<Target<O>>,
        body: &O::Body,
        timeout: Duration,
    ) -> Result<O::Reply>
    where
        O: Operation<Query = (), Body: Serialize, Reply: DeserializeOwned>,
    {
        json(self.send(target.into(), &(), &json_payload(body)?, timeout).await?).await
    }

    /// Sends the text of a traffic file.
    pub async fn put_traffic_file<O>(
        &self,
        target: impl Into<Target<O>>,
        params: &ConfigParams,
        text: String,
    ) -> Result<ConfigApplied>
    where
        O: Operation<Query = ConfigParams, Body = TrafficText, Reply = ConfigApplied>,
    {
        let payload = Some(("application/toml", text.into_bytes()));
        json(self.send(target.into(), params, &payload, APPLY_TIMEOUT).await?).await
    }

    /// Changes the configuration without sending a file, as an undo does.
    pub(crate) async fn change_config<O>(
        &self,
        target: Target<O>,
        params: &ConfigParams,
    ) -> Result<ConfigApplied>
    where
        O: Operation<Query = ConfigParams, Body = (), Reply = ConfigApplied>,
    {
        self.call_within(target, params, APPLY_TIMEOUT).await
    }

    /// Fetches the text of a traffic file.
    pub(crate) async fn get_traffic_file<O>(
        &self,
        target: impl Into<Target<O>>,
        params: &O::Query,
    ) -> Result<String>
    where
        O: Operation<Query: Serialize, Body = (), Reply = TrafficText>,
    {
        let response = self.send(target.into(), params, &None, REQUEST_TIMEOUT).await?;
        response.text().await.map_err(|error| CtlError::Response(root_cause(&error)))
    }

    /// Sends the contents of large files.
    pub(crate) async fn upload<O>(
        &self,
        target: impl Into<Target<O>>,
        params: &O::Query,
        bytes: Vec<u8>,
    ) -> Result<O::Reply>
    where
        O: Operation<Query: Serialize, Body = Binary, Reply: DeserializeOwned>,
    {
        let payload = Some(("application/octet-stream", bytes));
        json(self.send(target.into(), params, &payload, FILE_TIMEOUT).await?).await
    }

    /// Passes a reply of any size to `write`, chunk by chunk.
    pub(crate) async fn download<O>(
        &self,
        target: impl Into<Target<O>>,
        params: &O::Query,
        mut write: impl FnMut(&[u8]) -> Result<()>,
    ) -> Result<()>
    where
        O: Operation<Query: Serialize, Body = (), Reply = Binary>,
    {
        let failed = |reason| CtlError::Response(format!("the download was interrupted: {reason}"));
        let mut response = self.send(target.into(), params, &None, FILE_TIMEOUT).await?;
        loop {
            let chunk = tokio::time::timeout(CHUNK_TIMEOUT, response.chunk()).await;
            let chunk = chunk.map_err(|_| failed(ConnectError::TimedOut))?;
            match chunk.map_err(|error| failed(connect_error(&error)))? {
                Some(chunk) => write(&chunk)?,
                None => return Ok(()),
            }
        }
    }

    /// Makes a change.
    pub async fn change(&self, change: &ChangeRequest) -> Result<Applied> {
        // Only the reply of this operation has both the ID and the name of the node.
        if let ChangeRequest::RemoveNode(request) = change {
            return self.call_within(RemoveNode.at(&request.node), &(), REQUEST_TIMEOUT).await;
        }
        self.prefer_quorum(change).await;
        self.submit_within(MakeChange, change, change_timeout(change)).await
    }

    /// Previews a change.
    pub(crate) async fn plan(&self, change: &ChangeRequest) -> Result<PlanReply> {
        self.prefer_quorum(change).await;
        self.submit_within(PlanChange, change, change_timeout(change)).await
    }

    /// Returns a node's clock in whole seconds since the Unix epoch, or `None` if the response has no valid `Date`
    /// header.
    pub(crate) async fn clock_s(&self) -> Result<Option<i64>> {
        let response = self.send(GetIdentity.into(), &(), &None, REQUEST_TIMEOUT).await?;
        let date = response.headers().get("date").and_then(|date| date.to_str().ok());
        let time = date.and_then(|date| DateTimeParser::new().parse_timestamp(date).ok());
        Ok(time.map(|time| time.as_second()))
    }
}

fn json_payload(body: &impl Serialize) -> Result<Payload> {
    let body = serde_json::to_vec(body).map_err(|error| CtlError::Response(error.to_string()))?;
    Ok(Some(("application/json", body)))
}

fn change_timeout(change: &ChangeRequest) -> Duration {
    if change.overrides_budget().is_some() { LARGE_CHANGE_TIMEOUT } else { REQUEST_TIMEOUT }
}
