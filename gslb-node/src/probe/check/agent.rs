//! Agent checks: a server sends its status in one line, in the format of HAProxy's `agent-check`.
//!
//! HAProxy applies a line to the state that earlier lines have left. Here each line applies to a server that is up at
//! full weight, so that all nodes reach the same verdict regardless of the lines that they have seen.
//!
//! HAProxy ignores `failed`, a word that `#` follows directly, and a line with a NUL byte. Here they count, because the
//! agent clearly reports a failure.

use gslb_model::monitor::AgentCheck;
use std::net::SocketAddr;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use super::balancer::out_of_service;
use super::echo;
use crate::probe::failure::Failure;
use crate::probe::observation::Passed;

/// Maximum length of an agent's status line, in bytes. This is the size of HAProxy's default buffer.
const LINE_MAX: usize = 16 << 10;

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
        evaluate(&read_line(stream).await?, self.send.as_deref())
    }
}

/// Reads up to the first CR or LF, the end of the stream or the length limit. Fails if the agent sends nothing.
async fn read_line(stream: impl AsyncRead + Unpin) -> Result<String, Failure> {
    let mut stream = stream.take(LINE_MAX as u64);
    let (mut line, mut buffer) = (Vec::<u8>::new(), [0; 256]);
    loop {
        let length = stream.read(&mut buffer).await?;
        if length == 0 && line.is_empty() {
            return Err("the agent sent no status".into());
        }
        let part = buffer.get(..length).unwrap_or_default();
        let end = part.iter().position(|byte| matches!(byte, b'\r' | b'\n'));
        line.extend(part.iter().take(end.unwrap_or(length)));
        if length == 0 || end.is_some() {
            return Ok(String::from_utf8_lossy(&line).into_owned());
        }
    }
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum AdminState {
    #[default]
    Ready,
    Drain,
    Maint,
}

/// The effect of one line. Of several words of one category, the last one counts.
#[derive(Default)]
struct Reply {
    is_down: bool,
    admin: AdminState,
    /// The weight, in percent. `None` if the weight is unchanged.
    percent: Option<u8>,
    has_keyword: bool,
}

impl Reply {
    fn parse(line: &str) -> Self {
        let mut reply = Self::default();
        let words = line.split(['#', '\0']).next().unwrap_or_default();
        for word in words.split([' ', '\t', ',']) {
            let word = word.to_ascii_lowercase();
            match word.as_str() {
                "up" => reply.is_down = false,
                "down" | "fail" | "failed" | "stopped" => reply.is_down = true,
                "ready" => reply.admin = AdminState::Ready,
                "drain" => reply.admin = AdminState::Drain,
                "maint" => reply.admin = AdminState::Maint,
                _ if word.starts_with(|c: char| c.is_ascii_digit()) && word.contains('%') => {
                    reply.percent = parse_weight(&word);
                }
                _ if word.starts_with("maxconn:") => {}
                _ => match word.strip_prefix("weight:") {
                    Some(weight) => reply.percent = parse_weight(weight),
                    None => continue,
                },
            }
            reply.has_keyword = true;
        }
        reply
    }
}

/// Converts a weight to a percentage of at most 100. Returns `None` for a weight that HAProxy rejects, such as `75.5%`,
/// and for an absolute weight above 0, whose share of the configured weight is unknown.
fn parse_weight(weight: &str) -> Option<u8> {
    let Some(number) = weight.strip_suffix('%') else {
        return (weight.parse::<i64>() == Ok(0)).then_some(0);
    };
    u8::try_from(number.parse::<i64>().ok()?.min(100)).ok()
}

/// Returns the verdict on a status line, which is the reply to `sent`.
fn evaluate(line: &str, sent: Option<&str>) -> Result<Passed, Failure> {
    let Reply { is_down, admin, percent, has_keyword } = Reply::parse(line);
    let line = echo::quote(line, sent.as_slice());
    if is_down || admin != AdminState::Ready || percent == Some(0) {
        // A server in maintenance is expected to be down.
        return Err(if is_down && admin != AdminState::Maint {
            out_of_service(format!("the agent reports: {line}"), true)
        } else {
            out_of_service(format!("planned stop, the agent reports: {line}"), false)
        });
    }
    let reason = if has_keyword { line } else { format!("no agent-check keyword in {line:?}") };
    Ok(Passed { level: Some(percent.unwrap_or(100)), ..Passed::with_reason(reason) })
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    fn verdict(line: &str) -> String {
        match evaluate(line, None) {
            Ok(Passed { level, .. }) => level.unwrap().to_string(),
            Err(Failure { evidence, .. }) => format!("{evidence:?}"),
        }
    }

    #[test]
    fn lines_have_the_same_effect_as_in_haproxy() {
        for (expected, lines) in [
            ("100", "ready|UP maxconn:30|maxconn:30||up # down|down up|drain,ready|0% 150%"),
            ("100", "75.5%|0.5%|50% 0%x|-5%|0|99999999999999999999%"),
            ("100", "weight:7|weight:-1%|50% weight:|weight:300"),
            ("75", "75%|up 75% load=0.42|10%\t075%|weight:75%|WEIGHT:+75%|75% #0%"),
            ("Doubtful", "drain|maint|up drain|0%|up 00%|weight:0|weight:0%|down maint"),
            (
                "ServerError",
                "down # disk full|FAIL|stopped|up down|drain down|0% down|x=1 down ready",
            ),
        ] {
            for line in lines.split('|') {
                assert_eq!(verdict(line), expected, "{line:?}");
            }
        }
    }

    #[test]
    fn clear_reports_count_although_haproxy_ignores_them() {
        for (expected, lines) in [
            (
                "ServerError",
                "failed|FAILED # x|down#maintenance|fail#x|failed#x up|stopped#|down\0",
            ),
            ("Doubtful", "drain#deploy|maint#x|0%#full"),
            ("40", "40%#busy|up 40%#was down|40%\0down"),
        ] {
            lines.split('|').for_each(|line| assert_eq!(verdict(line), expected, "{line:?}"));
        }
    }

    #[test]
    fn reason_shows_the_line() {
        assert_eq!(evaluate("up 75% load=0.42", None).unwrap().reason, "up 75% load=0.42");
        assert_eq!(
            evaluate("down # disk full", None).unwrap_err().reason,
            "the agent reports: down # disk full"
        );
        assert_eq!(evaluate("0%", None).unwrap_err().reason, "planned stop, the agent reports: 0%");
        assert_eq!(
            evaluate("SSH-2.0", None).unwrap().reason,
            "no agent-check keyword in \"SSH-2.0\""
        );
        assert_eq!(evaluate("up # hunter2", Some("hunter2\n")).unwrap().reason, "up # (hidden)");
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), cases: 64, ..ProptestConfig::default() })]

        #[test]
        fn last_word_of_each_category_decides(before in "[^#\\x00]{0,40}", after in ".{0,20}", percent in 1..=100_u8) {
            let line = format!("{before} up,ready\t{percent}% #{}", after.replace('\0', ""));
            prop_assert_eq!(verdict(&line), percent.to_string());
        }
    }

    mod live {
        use super::*;

        #[tokio::test]
        async fn line_ends_at_cr_lf_or_end_of_stream() {
            for (sent, line) in
                [("up\rdown\n", "up"), ("up\ndown", "up"), ("down", "down"), ("\n", "")]
            {
                assert_eq!(read_line(sent.as_bytes()).await.unwrap(), line);
            }
            assert_eq!(read_line(&b""[..]).await.unwrap_err().reason, "the agent sent no status");
            let (mut agent, open) = tokio::io::duplex(16);
            agent.write_all(b"up 75%\r").await.unwrap();
            assert_eq!(read_line(open).await.unwrap(), "up 75%");
        }

        #[tokio::test]
        async fn line_is_cut_at_the_limit() {
            for (length, expected) in [(LINE_MAX, "ServerError"), (LINE_MAX + 1, "100")] {
                let sent = " ".repeat(length - "down".len()) + "down\n";
                assert_eq!(verdict(&read_line(sent.as_bytes()).await.unwrap()), expected);
            }
        }
    }
}
