//! Responses from signed zones to queries with the DO bit (RFC 4035 3.1). All signatures are computed in advance.

use super::engine::{Disposition, Meta, reply};
use super::parsed_query::ParsedQuery;
use super::reply::{Content, Reply, Tail};
use super::serial;
use super::worker::Worker;
use crate::compile::bodies::{Proof, StoredBody};
use crate::compile::names::{Proofs, RecordBytes, Redirect, Slot};
use crate::compile::{AnswerId, Names, Published};
use crate::wire::code::rcode;
use crate::wire::ede::Ede;
use crate::wire::edns::Edns;
use crate::wire::question::Question;

/// Number of bytes at the end of a signature that are enough to identify the signature.
const SIGNATURE_SUFFIX_LENGTH: usize = 32;

/// The signatures and denial proofs that follow the body of a signed response.
pub(super) struct Signatures<'a> {
    /// The RRSIG records of the answer, unless the body already contains them.
    rrsigs: RecordBytes<'a>,
    proofs: Proofs,
    names: &'a Names,
    /// Length of the query name. The owner names of the proofs contain compression pointers into that name.
    name_length: u8,
}

impl<'a> Signatures<'a> {
    fn none(published: &'a Published) -> Self {
        let own = RecordBytes::default();
        Self { rrsigs: own, proofs: [None; 3], names: &published.names, name_length: 0 }
    }
}

#[inline(never)]
pub(super) fn answer(
    worker: &mut Worker,
    published: &Published,
    buffer: &mut [u8],
    meta: &Meta,
    parsed_query: &ParsedQuery,
    question: &Question,
    edns: &Edns,
) -> Disposition {
    let mut chosen = None;
    let mut reply = reply(worker, published, question, parsed_query, meta, &mut chosen);
    // Pass the reply to `refuse_signed` by value. Passing a reference would force the compiler to keep every reply in
    // memory instead of in registers.
    if meta.signatures_expired {
        reply = refuse_signed(published, parsed_query, reply);
    }
    let (reply, signatures) = sign(published, parsed_query, question, reply, chosen);
    let disposition = reply.write(worker, buffer, question.end(), Some(edns), meta, &signatures);
    serial::with_current_soa(&published.names, parsed_query, buffer, disposition)
}

/// Replaces a reply that would carry expired signatures with SERVFAIL, so that resolvers try another node.
#[cold]
fn refuse_signed<'a>(
    published: &Published,
    parsed_query: &ParsedQuery,
    reply: Reply<'a>,
) -> Reply<'a> {
    let is_signed = match &reply.content {
        Content::Body(body) | Content::NoRecords(body, _) => {
            let steered = parsed_query.steered(published);
            body.signed().is_some() || steered.is_some_and(|steered| steered.signed.is_some())
        }
        Content::Alias(aliases, _) => aliases.signed().is_some(),
        Content::Redirect(redirect, _) => !redirect.signatures.is_empty(),
        Content::Nothing | Content::Chaos(_) => false,
    };
    if is_signed {
        return Reply { ede: Some(&Ede::SIGNING), ..Reply::error(rcode::SERVFAIL) };
    }
    reply
}

/// Returns the signed form of a reply, with the signatures and proofs to append. A reply from an unsigned zone is
/// returned unchanged.
#[inline(always)]
pub(super) fn sign<'a>(
    published: &'a Published,
    parsed_query: &ParsedQuery,
    question: &Question,
    mut reply: Reply<'a>,
    chosen: Option<AnswerId>,
) -> (Reply<'a>, Signatures<'a>) {
    let body = match &reply.content {
        Content::Body(body) | Content::NoRecords(body, _) => body,
        Content::Alias(aliases, target_body) => {
            let (aliases, target_body) = (*aliases, *target_body);
            return sign_alias(
                published,
                parsed_query,
                question,
                reply,
                aliases,
                target_body,
                chosen,
            );
        }
        _ => return (reply, Signatures::none(published)),
    };
    let steered = parsed_query.steered(published);
    let (rrsigs, proof) = match (steered.and_then(|steered| steered.signed.as_ref()), chosen) {
        (Some(signed), Some(answer)) => {
            let own = match signed.get(answer) {
                Some(own) => own,
                None => {
                    let Some((body, own)) = signed.stand_in(answer) else {
                        return (Reply::error(rcode::SERVFAIL), Signatures::none(published));
                    };
                    reply.content = Content::Body(body);
                    own
                }
            };
            (own, if signed.is_wildcard { Proof::Wildcard } else { Proof::NotNeeded })
        }
        // The answer is static, or the steered name currently has no records.
        _ => {
            let Some((proof, signed)) = body.signed() else {
                return (reply, Signatures::none(published));
            };
            reply.content = match reply.content {
                Content::NoRecords(_, denial) => Content::NoRecords(signed, denial),
                _ => Content::Body(signed),
            };
            (RecordBytes::default(), proof)
        }
    };
    let mut proofs = published.names.proofs(&parsed_query.name, question, proof);
    if let ([first, ..], Content::Body(body)) = (&mut proofs, &reply.content)
        && proof == Proof::Wildcard
        && first
            .and_then(|id| published.names.proof(id))
            .is_some_and(|record| contains_proof(body, record.records()))
    {
        *first = None;
    }
    (
        reply,
        Signatures { rrsigs, proofs, names: &published.names, name_length: question.name_length },
    )
}

/// Like `sign`, but for a CNAME chain that ends at a steered name.
#[cold]
fn sign_alias<'a>(
    published: &'a Published,
    parsed_query: &ParsedQuery,
    question: &Question,
    mut reply: Reply<'a>,
    aliases: StoredBody<'a>,
    target_body: StoredBody<'a>,
    chosen: Option<AnswerId>,
) -> (Reply<'a>, Signatures<'a>) {
    let Some((proof, aliases)) = aliases.signed() else {
        return (reply, Signatures::none(published));
    };
    let to = match parsed_query.found {
        Some(Slot::Redirect(id)) => published.names.redirect(id),
        _ => None,
    };
    let steered = match to {
        Some(Redirect::Alias(alias)) => published.steered.get(alias.to.0 as usize),
        _ => None,
    };
    let signed = steered.and_then(|steered| steered.signed.as_ref());
    let found = signed.zip(chosen).and_then(|(signed, answer)| {
        signed.get(answer).map(|own| (target_body, own)).or_else(|| signed.stand_in(answer))
    });
    let Some((target_body, own)) = found else {
        return (Reply::error(rcode::SERVFAIL), Signatures::none(published));
    };
    reply.content = Content::Alias(aliases, target_body);
    let proofs = published.names.proofs(&parsed_query.name, question, proof);
    (
        reply,
        Signatures {
            rrsigs: own,
            proofs,
            names: &published.names,
            name_length: question.name_length,
        },
    )
}

/// Returns whether a body already contains this denial proof, because the proof was added for another name. Searches
/// the body for the last bytes of the proof's signature.
fn contains_proof(body: &StoredBody<'_>, proof: &[u8]) -> bool {
    let [_, authorities, _] = body.counts;
    let signature = proof.last_chunk::<SIGNATURE_SUFFIX_LENGTH>().filter(|_| authorities > 0);
    signature.is_some_and(|suffix| {
        body.records().windows(SIGNATURE_SUFFIX_LENGTH).any(|part| part == suffix)
    })
}

impl Tail for Signatures<'_> {
    #[inline(always)]
    fn write(
        &self,
        out: &mut [u8],
        mut at: usize,
        [mut answers, mut authorities, additionals]: [u16; 3],
    ) -> Option<(usize, [u16; 3])> {
        let RecordBytes { bytes, count } = self.rrsigs;
        if !bytes.is_empty() {
            out.get_mut(at..at + bytes.len())?.copy_from_slice(bytes);
            at += bytes.len();
            answers += count;
        }
        for id in self.proofs.iter().flatten() {
            let proof = self.names.proof(*id)?;
            at = proof.write_after(out, at, self.name_length.into())?;
            let [count, ..] = proof.counts;
            authorities += count;
        }
        Some((at, [answers, authorities, additionals]))
    }
}
