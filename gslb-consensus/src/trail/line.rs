//! The JSON line format of an audit record, and the header line of an audit file.

use gslb_model::AppId;
use gslb_model::digest::{hex, unhex_hash};
use gslb_state::sso::SignIn;
use gslb_state::{AuditEntry, Caller, Proof, Revision};
use serde::{Deserialize, Serialize};

/// The format of a file in which records may have an `app`. Only clusters with apps write it.
const FORMAT: u32 = 2;
const FORMAT_WITHOUT_APPS: u32 = 1;

#[derive(Serialize, Deserialize)]
struct Head {
    gslb_audit: u32,
}

/// An audit record as stored in a file. The field order is chosen for readability, and does not affect the hash.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Line {
    number: u64,
    revision: String,
    at_ms: u64,
    who: String,
    role: String,
    proof: String,
    certificate: String,
    from: String,
    change: String,
    reason: String,
    before: String,
    after: String,

    #[serde(default, skip_serializing_if = "Option::is_none")]
    app: Option<AppId>,
    previous: String,
    hash: String,
}

pub(super) fn head(with_apps: bool) -> String {
    let format = if with_apps { FORMAT } else { FORMAT_WITHOUT_APPS };
    format!("{{\"gslb_audit\":{format}}}\n")
}

/// Returns the header line for a file with these lines.
pub(super) fn head_for(lines: &[u8]) -> String {
    // Quotes within texts are escaped, so this matches only the key.
    const APP_KEY: &[u8] = br#","app":""#;
    head(lines.windows(APP_KEY.len()).any(|bytes| bytes == APP_KEY))
}

/// Checks that a file's header line has a format that this version supports.
pub(super) fn check_head(line: &str) -> Result<(), String> {
    match serde_json::from_str::<Head>(line) {
        Ok(Head { gslb_audit: FORMAT | FORMAT_WITHOUT_APPS }) => Ok(()),
        Ok(Head { gslb_audit: other }) => {
            Err(format!("the file has format {other}; this version supports up to {FORMAT}"))
        }
        Err(_) => Err("it is not a file of the audit trail".to_owned()),
    }
}

pub(super) fn write(entry: &AuditEntry) -> Result<String, String> {
    let line = Line {
        number: entry.number,
        revision: entry.revision().to_string(),
        at_ms: entry.at_ms,
        who: entry.actor.clone(),
        role: entry.role.clone(),
        proof: proof_name(entry.caller.proof).to_owned(),
        certificate: entry.caller.certificate.clone(),
        from: entry.caller.from.clone(),
        change: entry.change.clone(),
        reason: entry.reason.clone(),
        before: entry.before.clone(),
        after: entry.after.clone(),
        app: entry.app.clone(),
        previous: hex(&entry.previous),
        hash: hex(&entry.hash),
    };
    let mut text = serde_json::to_string(&line).map_err(|error| error.to_string())?;
    text.push('\n');
    Ok(text)
}

pub(super) fn read(text: &str) -> Result<AuditEntry, String> {
    let line: Line =
        serde_json::from_str(text).map_err(|error| format!("the line is not a record: {error}"))?;
    let revision: Revision =
        line.revision.parse().map_err(|reason| format!("revision: {reason}"))?;
    let hash =
        |field: &str, text: &str| unhex_hash(text).ok_or_else(|| format!("{field}: not a SHA-256"));
    Ok(AuditEntry {
        number: line.number,
        history: revision.history,
        index: revision.index,
        at_ms: line.at_ms,
        actor: line.who,
        role: line.role,
        caller: Caller {
            proof: proof(&line.proof).ok_or("proof: unknown to this version")?,
            certificate: line.certificate,
            from: line.from,
        },
        change: line.change,
        reason: line.reason,
        before: line.before,
        after: line.after,
        app: line.app,
        previous: hash("previous", &line.previous)?,
        hash: hash("hash", &line.hash)?,
    })
}

/// The name of each authentication method in the audit files. A name is never reused for another method.
const PROOFS: [(Proof, &str); 5] = [
    (Proof::Node, "node"),
    (Proof::AdminCertificate, "admin certificate"),
    (Proof::UserCertificate, "certificate"),
    (Proof::Token, "token"),
    (Proof::Provider(SignIn::NONE), "provider"),
];

fn proof_name(proof: Proof) -> &'static str {
    PROOFS.iter().find(|(known, _)| *known == proof).map_or("node", |(_, name)| name)
}

fn proof(name: &str) -> Option<Proof> {
    PROOFS.iter().find(|(_, known)| *known == name).map(|(proof, _)| *proof)
}
