//! The signatures of one steered name's answers. Names share encoded answers, but not signatures, because a signature
//! covers the owner name.

use super::signing::{Signer, put_record};
use super::stand_ins::{StandIn, StandIns};
use crate::compile::bodies::StoredBody;
use crate::compile::decision::answer_bodies::{AnswerBodies, AnswerId};
use crate::compile::names::RecordBytes;
use crate::compile::zone::build::ZoneError;
use crate::wire::code::rtype;
use std::sync::Arc;

/// The RRSIG records that follow each answer of a steered name.
#[derive(Debug)]
pub struct SignedAnswers {
    /// The signatures, sorted by answer ID. Empty while the name serves stand-ins, which are signed substitutes for its
    /// unsigned answers.
    signatures: Box<[AnswerSignatures]>,
    interim: Option<Box<Interim>>,
    /// Whether the name is a wildcard, in which case a response must prove that the query name does not exist.
    pub is_wildcard: bool,
}

/// The RRSIG records of one answer.
#[derive(Clone, Debug)]
pub(in crate::compile) struct AnswerSignatures {
    pub(in crate::compile) answer: AnswerId,
    count: u16,
    records: Arc<[u8]>,
}

/// The signed answers that a name serves until all of its current answers are signed.
#[derive(Debug)]
pub(in crate::compile) struct Interim {
    pub(in crate::compile) stand_ins: Arc<StandIns>,
    /// The signatures of [`StandIns::previous`].
    pub(in crate::compile) previous: Arc<SignedAnswers>,
    /// The newly signed substitutes, one for each group of interchangeable answers. Only groups without a substitute
    /// among the previous answers have an entry. See [`StandIns::unsigned`].
    pub(super) signed_first: Box<[SignedAnswer]>,
}

/// A single signed answer. It can stay in use while the name's other answers change several times.
#[derive(Clone, Debug)]
pub(in crate::compile) struct SignedAnswer {
    pub(in crate::compile) bodies: Arc<AnswerBodies>,
    pub(in crate::compile) signatures: AnswerSignatures,
}

impl SignedAnswers {
    pub(super) fn complete(owner: &[u8], signatures: Vec<AnswerSignatures>) -> Self {
        let is_wildcard = owner.starts_with(b"\x01*");
        Self { signatures: signatures.into(), interim: None, is_wildcard }
    }

    pub(super) fn interim(interim: Interim) -> Self {
        let is_wildcard = interim.previous.is_wildcard;
        Self { signatures: Box::default(), interim: Some(Box::new(interim)), is_wildcard }
    }

    /// Returns the signatures of an answer, or `None` if a [stand-in](Self::stand_in) has to be served.
    #[inline]
    pub fn get(&self, answer: AnswerId) -> Option<RecordBytes<'_>> {
        self.find(answer).map(AnswerSignatures::bytes)
    }

    /// Returns the body and the signatures to serve in place of an answer that is not signed yet.
    #[cold]
    #[inline(never)]
    pub fn stand_in(&self, answer: AnswerId) -> Option<(StoredBody<'_>, RecordBytes<'_>)> {
        let Interim { stand_ins, previous, signed_first } = self.interim.as_deref()?;
        match stand_ins.get(answer)? {
            StandIn::Identical(id) | StandIn::Similar(id) => {
                Some((stand_ins.previous.get(id)?, previous.get(id)?))
            }
            StandIn::Unsigned(group) => {
                let SignedAnswer { bodies, signatures } = signed_first.get(group)?;
                Some((bodies.get(signatures.answer)?, signatures.bytes()))
            }
        }
    }

    /// Returns existing signatures for `answer`, so that it need not be signed again. They exist only if the substitute
    /// that is served for `answer` is identical to it.
    pub(super) fn reusable(&self, answer: AnswerId) -> Option<AnswerSignatures> {
        let Interim { stand_ins, previous, signed_first } = self.interim.as_deref()?;
        let found = match stand_ins.get(answer)? {
            StandIn::Identical(id) => previous.find(id),
            StandIn::Similar(_) => None,
            StandIn::Unsigned(group) => {
                let SignedAnswer { bodies, signatures } = signed_first.get(group)?;
                let is_same =
                    Arc::ptr_eq(bodies, &stand_ins.current) && signatures.answer == answer;
                is_same.then_some(signatures)
            }
        };
        found.map(|signatures| AnswerSignatures { answer, ..signatures.clone() })
    }

    #[inline]
    fn find(&self, answer: AnswerId) -> Option<&AnswerSignatures> {
        let position = self.signatures.binary_search_by_key(&answer, |set| set.answer).ok()?;
        self.signatures.get(position)
    }
}

impl AnswerSignatures {
    /// Signs one answer of `bodies` for the name `owner`.
    pub(in crate::compile) fn new(
        signer: Signer<'_>,
        owner: &[u8],
        bodies: &AnswerBodies,
        answer: AnswerId,
    ) -> Result<Self, ZoneError> {
        let (mut records, mut count) = (Vec::new(), 0);
        if let Some((_, (rtype, ttl), rdatas)) = bodies.rrset(answer) {
            for rdata in signer.sign(owner, rtype, ttl, &rdatas)? {
                put_record(&mut records, &[0xc0, 0x0c], rtype::RRSIG, ttl, &rdata);
                count += 1;
            }
        }
        Ok(Self { answer, count, records: records.into() })
    }

    #[inline]
    fn bytes(&self) -> RecordBytes<'_> {
        RecordBytes { bytes: &self.records, count: self.count }
    }
}
