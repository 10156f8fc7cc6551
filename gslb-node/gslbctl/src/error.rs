//! The errors of `gslbctl` commands, and their exit codes.

use crate::print::format_timestamps;
use gslb_api::{ErrorBody, ErrorCode};
use gslb_identity::{IdentityError, TlsTrouble};
use gslb_model::Fault;
use gslb_model::error::lines;
use gslb_model::limits::DIAGNOSTICS_MAX;
use gslb_state::Revision;
use std::fmt;
use std::path::Path;

/// The recovery advice for a committed change that the nodes do not serve.
pub(crate) const ROLLBACK_ADVICE: &str = "It stays in effect, and gslbctl status shows why a node is behind. Roll it \
    back only if status reports that the change stopped a node: gslbctl undo for a traffic file, gslbctl dnssec \
    disable ZONE --force for keys, gslbctl geo rollback for GeoIP files";

/// The result type of `gslbctl` commands.
pub type Result<T, E = CtlError> = std::result::Result<T, E>;

#[derive(Debug)]
pub enum CtlError {
    /// The arguments are invalid.
    Usage(String),
    /// The context file, or a file that it refers to, cannot be used.
    Context(String),
    /// A local file cannot be read or written.
    File(String),
    /// A traffic file is invalid; nothing was sent.
    InvalidConfig(Vec<Fault>),
    /// No node could be reached. Holds each server with its connection error.
    Unreachable(Vec<(String, ConnectError)>),
    /// The only node that can handle the request could not be reached.
    NodeUnreachable { node: String, api: String, reason: ConnectError },
    /// A change is committed, but no node responded before the timeout to confirm that the change is served.
    Unconfirmed { revision: Revision, cause: Box<Self> },
    /// A node refused the request or failed to carry it out.
    Refused { status: u16, body: ErrorBody },
    /// A node sent a response that this version cannot use.
    Response(String),
    /// A certificate or key could not be created or read.
    Identity(IdentityError),
    /// The user declined the confirmation prompt.
    Declined,
    /// The failure has already been printed; only the exit code remains to be set.
    AlreadyReported,
    /// A child process ran the command, printed its own error, and exited with this code.
    ChildExited(u8),
}

/// The reason why a request got no response from a node.
#[derive(Debug)]
pub enum ConnectError {
    Tls(TlsTrouble),
    TimedOut,
    /// Any other failure, with its message.
    Other(String),
}

impl fmt::Display for ConnectError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Tls(trouble @ TlsTrouble::OtherCluster) => {
                write!(f, "{trouble}: check `ca` in the context file")
            }
            Self::Tls(trouble @ TlsTrouble::OwnRejected) => {
                write!(f, "{trouble}: check `certificate` in the context file")
            }
            Self::Tls(trouble) => write!(f, "{trouble}"),
            Self::TimedOut => f.write_str("timed out"),
            Self::Other(message) => f.write_str(message),
        }
    }
}

impl CtlError {
    pub(crate) fn unwritable(path: &Path, error: impl fmt::Display) -> Self {
        Self::File(format!("cannot write {}: {error}", path.display()))
    }

    /// Converts the connection error of a request to a single node, which would otherwise blame the whole cluster.
    pub(crate) fn for_node(mut self, node: &str, api: &str) -> Self {
        let Self::Unreachable(tried) = &mut self else { return self };
        let Some((_, reason)) = tried.pop() else { return self };
        Self::NodeUnreachable { node: node.to_owned(), api: api.to_owned(), reason }
    }

    pub fn exit_code(&self) -> u8 {
        match self {
            Self::Usage(_) | Self::Context(_) | Self::InvalidConfig(_) => 2,
            Self::ChildExited(code) => *code,
            _ => 1,
        }
    }

    /// Returns whether a node responded with "not found".
    pub(super) fn is_not_found(&self) -> bool {
        matches!(self, Self::Refused { status: 404, body } if body.code == ErrorCode::NotFound)
    }

    /// Returns whether a node runs, but had no time for the request.
    pub(crate) fn is_busy(&self) -> bool {
        matches!(self, Self::Refused { body, .. } if body.code == ErrorCode::Busy)
    }

    /// Returns whether the error is typical of a node that is crashing or starting, so that a retry may succeed.
    pub(crate) fn is_temporary(&self) -> bool {
        matches!(self, Self::Unreachable(_) | Self::Refused { status: 503, .. })
    }

    /// Returns a one-line summary of the error.
    pub(super) fn summary(&self) -> String {
        if let Self::Unreachable(tried) = self {
            let mut reason: Vec<String> =
                tried.iter().map(|(_, reason)| reason.to_string()).collect();
            reason.dedup();
            return format!("no node answers ({})", reason.join(", "));
        }
        self.to_string().lines().next().unwrap_or_default().to_owned()
    }

    /// Converts the error to the API's JSON error format.
    pub fn body(&self) -> ErrorBody {
        let code = match self {
            Self::Usage(_) => ErrorCode::Usage,
            Self::Context(_) => ErrorCode::Context,
            Self::File(_) => ErrorCode::File,
            Self::InvalidConfig(_) => ErrorCode::Invalid,
            Self::Unreachable(_) | Self::NodeUnreachable { .. } => ErrorCode::Unreachable,
            Self::Unconfirmed { cause, .. } => {
                return ErrorBody { message: self.to_string(), ..cause.body() };
            }
            Self::Refused { body, .. } => return body.clone(),
            Self::Response(_) => ErrorCode::Answer,
            Self::Identity(_) => ErrorCode::Identity,
            Self::Declined => ErrorCode::Declined,
            Self::AlreadyReported | Self::ChildExited(_) => ErrorCode::Failed,
        };
        let (message, faults) = match self {
            Self::InvalidConfig(faults) => (describe_error_count(faults.len()), faults.clone()),
            other => (other.to_string(), Vec::new()),
        };
        ErrorBody { faults, ..ErrorBody::new(code, message) }
    }
}

/// Formats the number of errors that prevented a file from being sent.
fn describe_error_count(faults: usize) -> String {
    match faults {
        1 => "1 error; nothing was changed".to_owned(),
        n if n >= DIAGNOSTICS_MAX => format!("{n} errors or more; nothing was changed"),
        n => format!("{n} errors; nothing was changed"),
    }
}

impl fmt::Display for CtlError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Usage(message)
            | Self::Context(message)
            | Self::File(message)
            | Self::Response(message) => f.write_str(message),
            Self::InvalidConfig(faults) => {
                lines(faults).iter().try_for_each(|line| writeln!(f, "{line}"))?;
                f.write_str(&describe_error_count(faults.len()))
            }
            Self::Unreachable(tried) => {
                f.write_str("cannot reach any node:")?;
                tried
                    .iter()
                    .try_for_each(|(server, reason)| write!(f, "\n  {server}: {reason}"))?;
                if tried.iter().any(|(_, it)| {
                    matches!(
                        it,
                        ConnectError::Tls(TlsTrouble::PeerExpired | TlsTrouble::OwnExpired)
                    )
                }) {
                    return f.write_str("\nIf the clocks are right, follow the recovery steps in docs/certificates.md.");
                }
                f.write_str("\nIs the node running, and is `servers` in the context file right?")
            }
            Self::NodeUnreachable { node, api, reason } => {
                write!(
                    f,
                    "cannot reach {node} at {api}: {reason}; no other node can do this for it"
                )
            }
            Self::Unconfirmed { revision, cause } => write!(
                f,
                "the change was committed as revision {revision}, but the wait for it timed out: {}\n{ROLLBACK_ADVICE}",
                cause.summary()
            ),
            Self::Refused { body, .. } => {
                lines(&body.faults).iter().try_for_each(|line| writeln!(f, "{line}"))?;
                f.write_str(&format_timestamps(&body.message))?;
                match body.leader.as_ref().and_then(|l| l.name.as_ref().zip(l.api.as_ref())) {
                    Some((name, api)) => write!(f, "\nThe last known leader is {name} ({api})."),
                    None => Ok(()),
                }
            }
            Self::Identity(error) => error.fmt(f),
            Self::Declined => f.write_str("nothing was changed"),
            Self::AlreadyReported | Self::ChildExited(_) => f.write_str("failed"),
        }
    }
}

impl std::error::Error for CtlError {}

impl From<IdentityError> for CtlError {
    fn from(error: IdentityError) -> Self {
        Self::Identity(error)
    }
}
