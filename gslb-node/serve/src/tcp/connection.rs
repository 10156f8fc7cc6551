//! Serves one open connection. Queries are answered as they arrive, and several answers are sent in one write (RFC 7766
//! 6.2.1.1).

use super::backlog::Backlog;
use super::frames::{self, Frames};
use super::limits::Admission;
use super::opening::{Client, Stream};
use super::{Streams, options};
use crate::protocol::Protocol;
use crate::slow;
use gslb_data_path::answer::Disposition;
use std::io;
use std::pin::pin;
use tokio::io::AsyncWriteExt;
use tokio::time::{Instant, sleep_until, timeout};

/// Answers are buffered up to this many bytes. The server then stops reading until the client has accepted them.
const WRITE_BUFFER_BYTES: usize = 16 << 10;

struct Connection<'s> {
    streams: &'s Streams,
    stream: Stream,
    client: Client,
    admission: Admission,
    received: Frames,
    backlog: Backlog<'s>,
    /// Buffer for the answer that is being built.
    answer: Vec<u8>,
    unsent: Vec<u8>,
    /// Time at which the last answer was sent. A partial query does not keep a connection open (RFC 7766 6.2.3).
    last_sent: Instant,
    /// Whether the client may send more. A client that has closed its sending side still gets its answers.
    is_sending: bool,
}

/// Answers queries until the client closes the connection or the idle timeout expires.
pub(super) async fn serve(
    streams: &Streams,
    stream: Stream,
    client: Client,
    admission: Admission,
) -> io::Result<()> {
    let mut connection = Connection {
        streams,
        stream,
        client,
        admission,
        received: Frames::default(),
        backlog: Backlog::new(&streams.shared.handler, client),
        answer: Vec::new(),
        unsent: Vec::new(),
        last_sent: Instant::now(),
        is_sending: true,
    };
    connection.run().await?;
    if client.protocol == Protocol::Tcp && !connection.is_sending {
        return Ok(());
    }
    // Over TLS, the shutdown sends close_notify, which shows that the stream was not truncated.
    timeout(streams.shared.limits.idle_timeout, connection.stream.shutdown()).await?
}

impl Connection<'_> {
    async fn run(&mut self) -> io::Result<()> {
        let shared = &self.streams.shared;
        // The timer is moved only when it expires, because that is cheaper than once per query.
        let mut idle = pin!(sleep_until(self.last_sent + shared.limits.idle_timeout));
        loop {
            while self.received.has_message() && !self.backlog.is_full() {
                if !self.answer_next().await? {
                    return self.send().await;
                }
                if self.unsent.len() >= WRITE_BUFFER_BYTES {
                    self.send().await?;
                }
            }
            self.send().await?;
            let fill = self.received.fill(&mut self.stream);
            if !self.backlog.is_empty() {
                let may_read = self.is_sending && !self.backlog.is_full();
                tokio::select! {
                    message = self.backlog.next() => {
                        message.map_or(Ok(()), |message| frames::put(&mut self.unsent, &message))?;
                    }
                    more = fill, if may_read => self.is_sending = more?,
                }
            } else if !self.is_sending {
                return Ok(());
            } else {
                tokio::select! {
                    biased;
                    more = fill => self.is_sending = more?,
                    () = &mut idle => {
                        let deadline = self.last_sent + shared.limits.idle_timeout;
                        if deadline <= idle.deadline() {
                            shared.counters.timed_out.add();
                            return Ok(());
                        }
                        idle.as_mut().reset(deadline);
                    }
                }
            }
        }
    }

    /// Answers the next message or adds it to the backlog. Returns `false` if the message is not a valid request.
    async fn answer_next(&mut self) -> io::Result<bool> {
        let Some(query) = self.received.take() else { return Ok(true) };
        let (shared, Client { address, protocol, .. }) = (&self.streams.shared, self.client);
        let answer = &mut self.answer;
        answer.clear();
        match self.streams.answer(query, &self.client, answer) {
            Disposition::Send(_) => {}
            Disposition::Drop => return Ok(false),
            Disposition::Slow if slow::is_long_running(query) => {
                shared.taps.record(address, protocol, query, &[]);
                self.backlog.add(query.to_vec());
                self.admission.touch();
                return Ok(true);
            }
            Disposition::Slow => {
                let answered = slow::answer(&shared.handler, query.to_vec(), address, protocol);
                let Some(answered) = Box::pin(answered).await else { return Ok(false) };
                *answer = answered;
            }
        }
        options::add(answer, query, protocol, shared.limits.idle_timeout);
        shared.taps.record(address, protocol, query, answer);
        frames::put(&mut self.unsent, answer)?;
        Ok(true)
    }

    /// Writes the buffered answers. If the client does not read them within the idle timeout, the connection is closed.
    async fn send(&mut self) -> io::Result<()> {
        if self.unsent.is_empty() {
            return Ok(());
        }
        self.admission.touch();
        let shared = &self.streams.shared;
        let written = timeout(shared.limits.idle_timeout, async {
            self.stream.write_all(&self.unsent).await?;
            self.stream.flush().await
        });
        written.await.inspect_err(|_| shared.counters.timed_out.add())??;
        self.unsent.clear();
        self.unsent.shrink_to(WRITE_BUFFER_BYTES);
        self.last_sent = Instant::now();
        Ok(())
    }
}
