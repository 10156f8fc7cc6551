//! The pending updates, notifications and transfers of one connection. They are processed in order, while queries may
//! overtake them.

use super::opening::Client;
use crate::handler::Handler;
use crate::slow;
use std::collections::VecDeque;
use std::pin::Pin;
use tokio::sync::mpsc;

/// Maximum number and total size of pending requests. At either limit, the server stops reading from the client.
const PENDING_MAX: usize = 64;
const PENDING_BYTES_MAX: usize = 64 << 10;

pub(super) struct Backlog<'h> {
    handler: &'h Handler,
    client: Client,
    waiting: VecDeque<Vec<u8>>,
    running: Option<Running<'h>>,
}

enum Running<'h> {
    Answer(Pin<Box<dyn Future<Output = Option<Vec<u8>>> + 'h>>),
    Transfer(mpsc::Receiver<Vec<u8>>),
}

impl<'h> Backlog<'h> {
    pub(super) fn new(handler: &'h Handler, client: Client) -> Self {
        Self { handler, client, waiting: VecDeque::new(), running: None }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.running.is_none() && self.waiting.is_empty()
    }

    pub(super) fn is_full(&self) -> bool {
        self.waiting.len() >= PENDING_MAX
            || self.waiting.iter().map(Vec::len).sum::<usize>() >= PENDING_BYTES_MAX
    }

    pub(super) fn add(&mut self, request: Vec<u8>) {
        self.waiting.push_back(request);
    }

    /// Returns the next message for the client, or `None` if a request finished without a further message. This method
    /// is cancel safe.
    pub(super) async fn next(&mut self) -> Option<Vec<u8>> {
        if self.running.is_none() {
            let request = self.waiting.pop_front()?;
            self.running = Some(self.start(request));
        }
        let last = match self.running.as_mut()? {
            Running::Answer(answer) => answer.await,
            Running::Transfer(messages) => match messages.recv().await {
                Some(message) => return Some(message),
                None => None,
            },
        };
        self.running = None;
        last
    }

    fn start(&self, request: Vec<u8>) -> Running<'h> {
        let Client { address, protocol, transfer_protocol, .. } = self.client;
        match self.handler.transfer(&request, address, transfer_protocol) {
            Some(messages) => Running::Transfer(messages),
            None => {
                Running::Answer(Box::pin(slow::answer(self.handler, request, address, protocol)))
            }
        }
    }
}
