//! Packs the records of a zone transfer into messages (RFC 5936 2.2). Each message is signed if the request was signed
//! (RFC 8945 5.3.1).

use crate::context::Context;
use crate::tsig::keys::now_s;
use crate::zones::requests::reply;
use crate::zones::signature::Authenticated;
use gslb_data_path::wire::code::rcode;
use gslb_data_path::wire::header::{AA, LENGTH, write_answer};
use gslb_data_path::wire::opt::OptReply;
use gslb_data_path::wire::records;
use gslb_model::RecordRef;
use tokio::sync::mpsc::Sender;

/// Target size of a message, in bytes. A message is only larger if a single record is.
const MESSAGE_BYTES_MAX: usize = 16 << 10;
/// A compression pointer to the zone apex, which is the name in the question that each message repeats.
const APEX_POINTER: [u8; 2] = [0xc0, LENGTH as u8];

pub(crate) struct Messages<'a> {
    context: &'a Context,
    signed: Option<&'a Authenticated>,
    sender: &'a Sender<Vec<u8>>,
    /// The header and question that start every message.
    head: Vec<u8>,
    has_edns: bool,
    /// The MAC of the previous message.
    previous_mac: Option<Vec<u8>>,
}

impl<'a> Messages<'a> {
    pub(crate) fn new(
        context: &'a Context,
        request: &[u8],
        has_edns: bool,
        signed: Option<&'a Authenticated>,
        sender: &'a Sender<Vec<u8>>,
    ) -> Self {
        Self {
            context,
            signed,
            sender,
            head: reply(request, rcode::NOERROR),
            has_edns,
            previous_mac: None,
        }
    }

    pub(crate) async fn refuse(&mut self, code: u16) {
        self.send_one(self.head.clone(), code, 0).await;
    }

    /// Sends the records, of which the first must be the SOA record. Returns false if the client has disconnected.
    pub(crate) async fn send<'r>(&mut self, all: impl Iterator<Item = RecordRef<'r>>) -> bool {
        let (mut message, mut count, mut apex) = (self.head.clone(), 0, None);
        for record in all {
            if count > 0
                && message.len() + record.owner.len() + record.rdata.len() > MESSAGE_BYTES_MAX
            {
                let full = std::mem::replace(&mut message, self.head.clone());
                if !self.send_one(full, rcode::NOERROR, std::mem::take(&mut count)).await {
                    return false;
                }
            }
            let within = record.owner.strip_suffix(*apex.get_or_insert(record.owner));
            message.extend(within.unwrap_or_default());
            let owner = if within.is_some() { &APEX_POINTER } else { record.owner };
            records::put(&mut message, RecordRef { owner, ..record });
            count += 1;
        }
        self.send_one(message, rcode::NOERROR, count).await
    }

    async fn send_one(&mut self, mut message: Vec<u8>, code: u16, records: u16) -> bool {
        let questions = u16::from(self.head.len() > LENGTH);
        let flags = if code == rcode::NOERROR { AA } else { 0 };
        write_answer(&mut message, flags, code, [questions, records, 0, self.has_edns.into()]);
        if self.has_edns {
            let (opt, at) = (OptReply::bare(code), message.len());
            message.resize(at + opt.length(), 0);
            opt.write(message.get_mut(at..).unwrap_or_default());
        }
        self.previous_mac = self.signed.map(|signed| match &self.previous_mac {
            None => signed.sign(&mut message),
            Some(last) => signed.sign_next(&mut message, now_s(self.context), last),
        });
        self.sender.send(message).await.is_ok()
    }
}
