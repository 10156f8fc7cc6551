//! Agent checks: a server sends its status in one line.

use gslb_model::monitor::AgentCheck;
use std::net::SocketAddr;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use super::balancer::out_of_service;
use crate::probe::failure::Failure;
use crate::probe::observation::Passed;

/// Maximum length of an agent's status line, in bytes.
const LINE_MAX: usize = 4 << 10;

pub(super) struct AgentProbe {
    address: SocketAddr,
    send: Option<String>,
}

impl AgentProbe {
    pub(super) fn new(check: &AgentCheck, address: SocketAddr) -> Self {
        Self { address, send: check.send.clone() }
    }

    pub(super) async fn check(&self) -> Result<Passed, Failure> {
        let mut stream = TcpStream::connect(self.address).await?;
        if let Some(text) = &self.send {
            stream.write_all(text.as_bytes()).await?;
        }
        let (mut read, mut part) = (Vec::new(), [0; 256]);
        while !read.contains(&b'\n') && read.len() < LINE_MAX {
            match stream.read(&mut part).await? {
                0 => break,
                length => read.extend_from_slice(part.get(..length).unwrap_or_default()),
            }
        }
        let text = String::from_utf8_lossy(&read);
        parse_status(text.lines().next().unwrap_or_default())
    }
}

/// Parses an agent's status line (see `agent-check` in HAProxy's configuration manual). Text after `#` is a comment.
fn parse_status(line: &str) -> Result<Passed, Failure> {
    let words = line.split('#').next().unwrap_or_default();
    let mut level = None;
    for word in words.split([' ', '\t', ',', '\r']).filter(|word| !word.is_empty()) {
        let lower = word.to_ascii_lowercase();
        match lower.as_str() {
            "drain" | "maint" => return Err(out_of_service(line, false)),
            "down" | "fail" | "failed" | "stopped" => return Err(out_of_service(line, true)),
            "up" | "ready" => level = level.or(Some(100)),
            _ if lower.starts_with("maxconn:") => {}
            percent => match percent.strip_suffix('%').and_then(|part| part.parse::<u16>().ok()) {
                Some(0) => return Err(out_of_service(line, false)),
                Some(part) => level = Some(part.min(100) as u8),
                None => return Err(format!("{word:?} is not an agent-check keyword").into()),
            },
        }
    }
    match level {
        Some(_) => Ok(Passed { level, ..Passed::with_reason(line) }),
        None => Err("the agent sent no status".into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn describe(result: Result<Passed, Failure>) -> String {
        match result {
            Ok(Passed { reason, level, .. }) => format!("{:?} {reason}", level.unwrap_or(100)),
            Err(Failure { reason, evidence }) => format!("{evidence:?} {reason}"),
        }
    }

    #[test]
    fn parses_haproxy_agent_replies() {
        for (line, expected) in [
            ("up 75%", "75 up 75%"),
            ("75%", "75 75%"),
            ("ready", "100 ready"),
            ("UP maxconn:30", "100 UP maxconn:30"),
            ("up # all is well", "100 up # all is well"),
            ("drain", "Doubtful drain"),
            ("maint", "Doubtful maint"),
            ("down # disk full", "Refusal down # disk full"),
            ("0%", "Doubtful 0%"),
            ("", "Doubtful the agent sent no status"),
            ("HTTP/1.1", "Doubtful \"HTTP/1.1\" is not an agent-check keyword"),
        ] {
            assert_eq!(describe(parse_status(line)), expected, "{line}");
        }
    }
}
