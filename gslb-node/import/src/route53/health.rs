//! Converts Route 53 health checks. Route 53 checks one host per record set, regardless of the set's values. That host
//! becomes the `probe` address.

use super::json::Object;
use crate::draft::Monitor;
use crate::{Draft, Origin};
use gslb_model::DnsName;
use gslb_model::endpoint::{ProbeAddress, ProbeHost};
use std::collections::HashMap;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Probe {
    pub(super) monitor: Monitor,
    pub(super) host: Option<ProbeAddress>,
}

impl Probe {
    /// Returns the host name that the probe resolves, if it has one.
    pub(super) fn host_name(&self) -> Option<&DnsName> {
        match &self.host.as_ref()?.address {
            ProbeHost::Name(name) => Some(name),
            ProbeHost::Address(_) => None,
        }
    }

    /// Returns a probe that goes to the endpoint itself, and requests the web site `name` there.
    pub(super) fn for_site(self, name: &DnsName) -> Self {
        let host = name.to_string().replace('*', "any");
        let with_host = |monitor: Monitor| match monitor.kind {
            "http" | "https" => monitor.with("host", host.trim_end_matches('.')),
            _ => monitor,
        };
        let mut monitor = with_host(self.monitor);
        monitor.children = monitor.children.into_iter().map(with_host).collect();
        Self { monitor, host: None }
    }
}

pub(super) enum HealthCheck {
    Endpoint(Probe),
    Calculated {
        children: Vec<String>,
        need: Option<usize>,
        is_inverted: bool,
    },
    /// Route 53 treats a disabled health check as passing.
    Disabled,
    /// A disabled check that is inverted.
    AlwaysDown,
    /// A health check that cannot be imported, with the reason.
    Unusable(String),
}

impl HealthCheck {
    pub(super) fn read(config: Object<'_>) -> Self {
        Self::parse(config).unwrap_or_else(Self::Unusable)
    }

    fn parse(config: Object<'_>) -> Result<Self, String> {
        let is_inverted = config.flag("Inverted");
        if config.flag("Disabled") {
            return Ok(if is_inverted { Self::AlwaysDown } else { Self::Disabled });
        }
        let kind = config.text("Type").unwrap_or_default().to_uppercase();
        // Route 53 allows 4 seconds to connect and 2 seconds for an HTTP response, and 10 seconds for a TCP check. It
        // does not verify certificates.
        let web =
            |kind| Monitor::new(kind).with("status", vec!["200-399"]).with_ms("timeout", 6_000);
        let mut monitor = match kind.trim_end_matches("_STR_MATCH") {
            "HTTP" => web("http"),
            "HTTPS" => web("https").with("verify", false),
            "TCP" => Monitor::new("tcp").with_ms("timeout", 10_000),
            "CALCULATED" => {
                let children = config.texts("ChildHealthChecks", "HealthCheckId");
                return Ok(Self::Calculated {
                    children,
                    need: config.parsed("HealthThreshold")?,
                    is_inverted,
                });
            }
            "CLOUDWATCH_METRIC" => {
                let reason = "it follows a CloudWatch alarm: have the alarm run gslbctl force, or use a push monitor";
                return Err(reason.to_owned());
            }
            "RECOVERY_CONTROL" => {
                let reason = "it is an ARC routing control: use gslbctl drain, and gslbctl rule for its safety rules";
                return Err(reason.to_owned());
            }
            other => return Err(format!("unknown type {other:?}")),
        };
        let (address, name) = (config.text("IPAddress"), config.text("FullyQualifiedDomainName"));
        if kind != "TCP" {
            let path = config
                .text("ResourcePath")
                .map(|path| format!("/{}", path.trim_start_matches('/')));
            // A probe of a host name sends that name by default, so checks of different hosts can share a monitor.
            let host = name.as_deref().filter(|_| address.is_some());
            monitor = monitor
                .with_some("path", path)
                .with_authority(host, config.parsed("Port")?)
                .with_some(
                    "body",
                    config.text("SearchString").filter(|_| kind.ends_with("_STR_MATCH")),
                );
        }
        let threshold = u64::from(config.parsed::<u16>("FailureThreshold")?.unwrap_or(3));
        let interval_s = config.parsed::<u16>("RequestInterval")?.unwrap_or(30);
        let monitor = monitor
            .with_some("port", config.parsed::<i64>("Port")?)
            .with_timing(u64::from(interval_s) * 1000, threshold, threshold)
            .with_some("invert", is_inverted.then_some(true));
        Ok(Self::Endpoint(Probe {
            monitor,
            host: address.or(name).map(|host| host.parse()).transpose()?,
        }))
    }
}

/// Returns the probe for the health check `id`, and adds notes about the parts that cannot be imported.
pub(super) fn probe(
    checks: &HashMap<String, HealthCheck>,
    id: &str,
    origin: &Origin,
    draft: &mut Draft,
) -> Option<Probe> {
    let reason = match checks.get(id) {
        Some(HealthCheck::Endpoint(probe)) => return Some(probe.clone()),
        Some(HealthCheck::Calculated { children, need, .. })
            if need.is_some_and(|need| !(1..=children.len()).contains(&need)) =>
        {
            "its threshold makes it always pass or always fail: use gslbctl force"
        }
        Some(HealthCheck::Calculated { children, need, is_inverted }) => {
            let is_plain =
                |id: &&String| !matches!(checks.get(*id), Some(HealthCheck::Calculated { .. }));
            let parts: Vec<Probe> = children
                .iter()
                .filter(is_plain)
                .filter_map(|id| probe(checks, id, origin, draft))
                .collect();
            let Some(host) = parts.first().map(|part| part.host.clone()) else {
                draft.left_out(
                    origin,
                    "a calculated health check: it has no direct check of a host",
                );
                return None;
            };
            let same: Vec<Monitor> = parts
                .into_iter()
                .filter(|part| part.host == host)
                .map(|part| part.monitor)
                .collect();
            if same.len() < children.len() {
                draft.guess(
                    origin,
                    "a calculated health check uses only its direct checks of one host",
                );
            }
            // Child checks that were not imported count as up.
            let need = need
                .unwrap_or(children.len())
                .saturating_sub(children.len() - same.len())
                .clamp(1, same.len());
            let monitor = Monitor::calculated(same, &need.to_string())
                .with_some("invert", is_inverted.then_some(true));
            return Some(Probe { monitor, host });
        }
        Some(HealthCheck::Disabled) => {
            draft.harmless_left_out(origin, "a health check: it is disabled");
            return None;
        }
        Some(HealthCheck::AlwaysDown) => {
            "it is disabled and inverted, so it always fails: drain its region"
        }
        Some(HealthCheck::Unusable(reason)) => reason,
        None => {
            "it is not in the files: add the output of aws route53 list-health-checks, or the state that has it"
        }
    };
    draft.left_out(origin, format!("a health check: {reason}"));
    None
}
