//! The switch, report, warnings and metrics of AF_XDP.

use super::server::Dns;
use crate::context::finding::Finding;
use crate::context::reports::reachable_reports;
use crate::context::{ApiError, Body, Context, Principal, Result};
use crate::telemetry::{Exposition, by};
use axum::{Extension, Json};
use gslb_api::{NodeStatus, WarningCode, XdpLine, XdpReply, XdpRequest, XdpState};
use gslb_model::limits::REASON_LEN_MAX;
use gslb_serve::{InterfaceReport, InterfaceState, XdpMode};
use std::fmt;
use std::sync::Arc;
use tokio::task::spawn_blocking;

/// Handles the operation `SwitchXdp`.
pub(crate) async fn switch_xdp(
    context: Arc<Context>,
    dns: Arc<Dns>,
    Extension(caller): Extension<Principal>,
    Body(request): Body<XdpRequest>,
) -> Result<Json<XdpReply>> {
    let (XdpRequest { on, reason }, Principal { name, .. }) = (request, caller);

    if reason.len() > REASON_LEN_MAX {
        return Err(ApiError::bad_request(format!(
            "`reason` is longer than {REASON_LEN_MAX} bytes"
        )));
    }
    let node = context.identity.name.clone();
    if let Some(xdp) = dns.xdp().cloned() {
        tracing::warn!(on, by = name, reason, "switching AF_XDP");
        spawn_blocking(move || xdp.switch(on)).await.map_err(ApiError::internal)?;
    } else if on {
        return Err(ApiError::bad_request(format!(
            "{node} has no AF_XDP interfaces: set xdp under [dns] in its node.toml, and restart it"
        )));
    }
    Ok(Json(XdpReply { node, interfaces: lines(&dns) }))
}

pub(crate) fn lines(dns: &Dns) -> Vec<XdpLine> {
    dns.xdp().into_iter().flat_map(|xdp| xdp.reports()).map(line).collect()
}

fn line(InterfaceReport { name, state, totals }: InterfaceReport) -> XdpLine {
    let line = XdpLine { interface: name, packets: totals.received, ..XdpLine::default() };
    match state {
        InterfaceState::Active { mode: XdpMode::ZeroCopy, queues } => {
            XdpLine { state: XdpState::ZeroCopy, queues, ..line }
        }
        InterfaceState::Active { mode: XdpMode::Copy, queues } => {
            XdpLine { state: XdpState::Copy, queues, ..line }
        }
        InterfaceState::Starting => XdpLine { state: XdpState::Starting, ..line },
        InterfaceState::SwitchedOff => XdpLine { state: XdpState::Off, ..line },
        InterfaceState::Failed { reason } => {
            XdpLine { state: XdpState::Failed, reason: Some(reason), ..line }
        }
    }
}

/// Returns a warning for each interface that has fallen back to the sockets.
pub(super) fn warnings(nodes: &[NodeStatus]) -> Vec<Finding> {
    let warnings = reachable_reports(nodes).flat_map(|report| {
        report.xdp.iter().filter_map(|XdpLine { interface, reason, .. }| {
            let (node, reason) = (&report.name, reason.as_ref()?);
            let problem = format!("{node} uses sockets instead of AF_XDP on {interface}: {reason}");
            Some(
                Finding::warning(WarningCode::Xdp, "sockets", problem).node(node).object(interface),
            )
        })
    });
    warnings.collect()
}

pub(super) fn write_metrics(dns: &Dns, out: &mut Exposition<'_>) -> fmt::Result {
    let lines = lines(dns);
    let queues = lines.iter().map(|line| (&line.interface, line.queues as f64));
    let help = "Receive queues that use AF_XDP, by interface; 0 while the sockets answer";
    out.gauges("dns_xdp_queues", help, by("interface", queues))?;
    let packets = lines.iter().map(|line| (&line.interface, line.packets));
    let help = "Packets received through AF_XDP, by interface";
    out.counters("dns_xdp_packets", help, by("interface", packets))
}
