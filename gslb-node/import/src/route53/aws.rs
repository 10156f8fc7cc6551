//! Recognizes AWS resources by their host names, and replaces `EvaluateTargetHealth` with a probe.

use super::health::Probe;
use crate::draft::Monitor;
use gslb_model::{DnsName, Target};

pub(super) fn is_cloudfront(target: &Target) -> bool {
    matches!(target, Target::Alias(host) if host.labels().any(|label| label == b"cloudfront"))
}

/// Returns the probe for an alias of `name` that evaluates the health of `target`, with the text of its note. Returns
/// `None` for S3 websites and CloudFront, because Route 53 does not evaluate the health of their content.
pub(super) fn target_health(name: &DnsName, target: &DnsName) -> Option<(Probe, &'static str)> {
    let labels = Vec::from_iter(target.labels());
    if labels.iter().any(|label| label.starts_with(b"s3-website") || *label == b"cloudfront") {
        return None;
    }
    // An Application or Classic Load Balancer accepts connections even without a healthy target, and then responds with
    // 502 to 504. The host name of a Network Load Balancer has its region after `elb`.
    Some(match labels.as_slice() {
        [.., b"elb", b"amazonaws", b"com"] => {
            let monitor =
                Monitor::new("https").with("verify", false).with("status", vec!["200-499"]);
            let note = "only AWS can determine the health of its alias targets: an HTTPS request for / is used \
                 instead, and fails with a server error";
            (Probe { monitor, host: None }.for_site(name), note)
        }
        _ => {
            let note = "only AWS can determine the health of its alias targets: a TCP check of port 443 is used \
                 instead";
            (Probe { monitor: Monitor::new("tcp").with("port", 443), host: None }, note)
        }
    })
}
