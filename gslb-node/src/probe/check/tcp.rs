//! TCP checks: open a connection, and optionally send text and expect a reply.

use gslb_model::monitor::{BodyMatch, TcpCheck, TcpStep};
use regex::bytes::Regex;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout, timeout_at};

use super::prober::READ_MAX;
use super::{echo, mysql};
use crate::probe::failure::Failure;
use crate::probe::observation::Passed;

const READ_CHUNK: usize = 4 << 10;

/// The commands with which a client opens an SMTP, LMTP, FTP or POP3 session. In these protocols, the client must first
/// wait for the server's greeting.
const COMMANDS_AFTER_GREETING: [&str; 5] = ["EHLO", "HELO", "LHLO", "USER", "CAPA"];

/// Prefixes that only occur in server greetings, not in replies to commands: SMTP, FTP and IMAP.
const GREETINGS: [&str; 2] = ["220", "* OK"];

pub(super) struct TcpProbe {
    address: SocketAddr,
    /// The timeout for the whole check.
    limit: Duration,
    send: Option<String>,
    /// Whether the server probably sends a greeting, and rejects clients that do not wait for it.
    expects_greeting: bool,
    expect: Option<Regex>,
    steps: Vec<(Option<String>, Option<Regex>)>,
}

impl TcpProbe {
    pub(super) fn new(
        check: &TcpCheck,
        address: SocketAddr,
        limit: Duration,
    ) -> Result<Self, String> {
        let first = check.send.as_ref().and_then(|text| text.split_whitespace().next());
        let expects_greeting = first.is_some_and(|word| {
            COMMANDS_AFTER_GREETING.iter().any(|command| command.eq_ignore_ascii_case(word))
        }) || check
            .expect
            .as_ref()
            .is_some_and(|text| GREETINGS.iter().any(|greeting| text.starts_with(greeting)));
        let regex = |text: &Option<String>| {
            text.clone().map(|text| BodyMatch::Text(text).regex()).transpose()
        };
        let expect = regex(&check.expect)?;
        let step = |step: &TcpStep| Ok::<_, String>((step.send.clone(), regex(&step.expect)?));
        let steps = check.steps.iter().map(step).collect::<Result<_, _>>()?;
        Ok(Self { address, limit, send: check.send.clone(), expects_greeting, expect, steps })
    }

    pub(super) async fn check(&self) -> Result<Passed, Failure> {
        // Stop shortly before the probe's timeout, so that the failure reason can include the unexpected reply.
        let until = Instant::now() + self.limit.saturating_sub(self.limit / 16);
        let mut stream = TcpStream::connect(self.address).await?;
        let mut read = Vec::new();
        let result = self.exchange(&mut stream, &mut read, until).await;

        let may_be_mysql = self.address.port() == mysql::PORT || mysql::is_greeting(&read);
        if may_be_mysql && self.sent_texts().next().is_none() {
            // The handshake runs apart from the check, so that it changes neither the result nor the response time.
            tokio::spawn(timeout(self.limit, mysql::finish_handshake(stream, read)));
        }
        result
    }

    async fn exchange(
        &self,
        stream: &mut TcpStream,
        read: &mut Vec<u8>,
        until: Instant,
    ) -> Result<Passed, Failure> {
        if let Some(text) = &self.send {
            if self.expects_greeting {
                // Wait at most half of the remaining time for a greeting. Not every server greets, and the reply needs
                // time too.
                let wait = until.saturating_duration_since(Instant::now()) / 2;
                let _ = timeout(wait, read_greeting(stream, read)).await;
            }
            stream.write_all(text.as_bytes()).await?;
        }
        self.wait_for(self.expect.as_ref(), stream, read, until).await?;
        for (send, expect) in &self.steps {
            if let Some(text) = send {
                // Discard earlier data, which cannot be the reply to this step.
                read.clear();
                stream.write_all(text.as_bytes()).await?;
            }
            self.wait_for(expect.as_ref(), stream, read, until).await?;
        }
        let is_answered =
            self.expect.is_some() || self.steps.iter().any(|(_, expect)| expect.is_some());
        Ok(Passed::with_reason(match is_answered {
            true => "connected, expected text received",
            false => "connected",
        }))
    }

    async fn wait_for(
        &self,
        expect: Option<&Regex>,
        stream: &mut TcpStream,
        read: &mut Vec<u8>,
        until: Instant,
    ) -> Result<(), Failure> {
        while expect.is_some_and(|expect| !expect.is_match(read)) {
            match timeout_at(until, read_more(stream, read)).await {
                Ok(more) => more?,
                Err(_) if read.is_empty() => return std::future::pending().await,
                Err(_) => return Err(self.unexpected_reply(read)),
            }
        }
        Ok(())
    }

    fn sent_texts(&self) -> impl Iterator<Item = &str> {
        let of_steps = self.steps.iter().filter_map(|(send, _)| send.as_deref());
        self.send.as_deref().into_iter().chain(of_steps)
    }

    fn unexpected_reply(&self, reply: &[u8]) -> Failure {
        let sent: Vec<&str> = self.sent_texts().collect();
        let quoted = echo::quote(&String::from_utf8_lossy(reply), &sent);
        Failure::rejection(format!("unexpected reply: {}", quoted.trim_end()))
    }
}

/// Reads the first line. A closed connection is no failure here: only `expect` requires a reply.
async fn read_greeting(stream: &mut TcpStream, read: &mut Vec<u8>) {
    while !read.contains(&b'\n') && read_more(stream, read).await.is_ok() {}
}

async fn read_more(stream: &mut TcpStream, read: &mut Vec<u8>) -> Result<(), Failure> {
    if read.len() >= READ_MAX {
        let message = format!("the expected text did not arrive within {} KiB", READ_MAX >> 10);
        return Err(message.into());
    }
    let mut part = [0; READ_CHUNK];
    let length = stream.read(&mut part).await?;
    if length == 0 {
        return Err("the connection was closed before the expected text arrived".into());
    }
    read.extend_from_slice(part.get(..length).unwrap_or_default());
    Ok(())
}

#[cfg(test)]
mod live {
    use super::*;
    use gslb_slowdown::scaled;
    use tokio::net::TcpListener;

    const LIMIT: Duration = Duration::from_secs(5);

    /// Acts as an SMTP server for one connection: greets, reads a line and replies. Closes the connection if the client
    /// sends before the greeting.
    async fn smtp(listener: TcpListener) -> String {
        let (mut stream, _) = listener.accept().await.unwrap();
        let early = timeout(Duration::from_millis(50), stream.read(&mut [0; 64])).await;
        if early.is_ok() {
            return "554 synchronization error".to_owned();
        }
        stream.write_all(b"220 mx.example\r\n").await.unwrap();
        let mut line = [0; 64];
        let length = stream.read(&mut line).await.unwrap();
        // Write the reply in two parts, because the expected text may arrive in pieces.
        let _ = stream.write_all(b"25").await;
        let _ = stream.write_all(b"0 at your service\r\n").await;
        String::from_utf8(line[..length].to_vec()).unwrap()
    }

    async fn probe(send: Option<&str>, expect: Option<&str>) -> (Result<Passed, Failure>, String) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let (send, expect) = (send.map(str::to_owned), expect.map(str::to_owned));
        let address = listener.local_addr().unwrap();
        let tcp = TcpProbe::new(
            &TcpCheck { port: 1, send, expect, steps: Vec::new() },
            address,
            scaled(LIMIT),
        )
        .unwrap();
        let check = async {
            let done = tcp.check().await;
            drop(tcp);
            done
        };
        tokio::join!(check, smtp(listener))
    }

    #[tokio::test]
    async fn steps_run_in_order_and_ignore_earlier_replies() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let step = |send: Option<&str>, expect: &str| TcpStep {
            send: send.map(str::to_owned),
            expect: Some(expect.to_owned()),
        };
        let steps = vec![step(None, "220 "), step(Some("EHLO probe\r\n"), "250 ")];
        let check = TcpCheck { port: 1, send: None, expect: None, steps };
        let tcp = TcpProbe::new(&check, listener.local_addr().unwrap(), scaled(LIMIT)).unwrap();
        let (done, received) = tokio::join!(tcp.check(), smtp(listener));
        assert_eq!(done.unwrap().reason, "connected, expected text received");
        assert_eq!(received, "EHLO probe\r\n");
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let steps = vec![step(None, "220 "), step(Some("NOOP\r\n"), "220 ")];
        let tcp = TcpProbe::new(
            &TcpCheck { steps, ..check },
            listener.local_addr().unwrap(),
            scaled(LIMIT),
        );
        let tcp = tcp.unwrap();
        let (done, _) = tokio::join!(tcp.check(), smtp(listener));
        assert!(done.is_err());
    }

    #[tokio::test]
    async fn command_is_sent_without_complete_greeting() {
        let limit = scaled(Duration::from_secs(2));
        let probe = async |greeting: &str, expect: Option<&str>| {
            let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
            let (send, expect) = (Some("EHLO probe\r\n".to_owned()), expect.map(str::to_owned));
            let check = TcpCheck { port: 1, send, expect, steps: Vec::new() };
            let tcp = TcpProbe::new(&check, listener.local_addr().unwrap(), limit).unwrap();
            let server = async {
                let (mut stream, _) = listener.accept().await.unwrap();
                stream.write_all(greeting.as_bytes()).await.unwrap();
                if stream.read(&mut [0; 64]).await.unwrap() > 0 {
                    let _ = stream.write_all(b"250 ok\r\n").await;
                }
            };
            let (result, ()) = tokio::join!(timeout(limit, tcp.check()), server);
            result.unwrap().unwrap();
        };
        tokio::join!(probe("", Some("250")), probe("", None), probe("> ", Some("250")));
    }

    #[tokio::test]
    async fn mysql_handshake_is_completed_after_the_check() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let expect = Some("MariaDB".to_owned());
        let check = TcpCheck { port: 1, send: None, expect, steps: Vec::new() };
        let tcp = TcpProbe::new(&check, listener.local_addr().unwrap(), scaled(LIMIT)).unwrap();
        let greet = async {
            let (mut stream, _) = listener.accept().await.unwrap();
            stream.write_all(b"\x0b\0\0\0\x0aMariaDB").await.unwrap();
            stream
        };
        let (done, mut stream) = tokio::join!(tcp.check(), greet);
        assert!(done.is_ok());

        // The rest of the greeting, a request for another plugin, and the refusal.
        stream.write_all(b"\0id\x01\0\0\x02\xfe\x01\0\0\x04\xff").await.unwrap();
        let mut received = Vec::new();
        stream.read_to_end(&mut received).await.unwrap();
        let expected: [&[u8]; 4] = [
            b"\x42\0\0\x01\x01\x82\x08\0\0\0\0\x01\x21",
            &[0; 23],
            b"gslb-probe\0\0mysql_native_password\0",
            b"\0\0\0\x03",
        ];
        assert_eq!(received, expected.concat());
    }

    #[tokio::test]
    async fn sends_text_and_matches_reply() {
        let (done, received) = probe(Some("EHLO probe\r\n"), Some("\r\n250 at")).await;
        assert_eq!(done.unwrap().reason, "connected, expected text received");
        assert_eq!(received, "EHLO probe\r\n");
        let (done, _) = probe(Some("EHLO probe\r\n"), Some("354")).await;
        assert!(done.unwrap_err().reason.contains("connection was closed before"));
        // The expected text may be just the greeting.
        let (done, received) = probe(Some("QUIT\r\n"), Some("220 ")).await;
        assert_eq!((done.is_ok(), received.as_str()), (true, "QUIT\r\n"));
        // For other protocols, the probe sends at once without waiting for a greeting.
        let (done, received) = probe(Some("PING\r\n"), None).await;
        assert_eq!(done.unwrap().reason, "connected");
        assert_eq!(received, "554 synchronization error");
    }
}
