//! Builds a static answer of a zone in two versions: unsigned, and signed for queries with the DO bit.

use super::build::{ZoneError, text};
use crate::compile::bodies::{BodyId, Proof};
use crate::compile::dnssec::denials::Denials;
use crate::compile::dnssec::signing::Signer;
use crate::compile::names::NamesBuilder;
use crate::wire::body::{BodyEncoder, Owner, Section};
use crate::wire::code::rtype;
use crate::wire::header;
use std::collections::BTreeSet;

/// The section, owner, type and TTL of an RRset in an answer.
#[derive(Clone, Copy)]
pub(in crate::compile) struct RrsetHeader<'r> {
    pub(super) section: Section,
    /// The owner name that appears in the response.
    pub(in crate::compile) owner: Owner<'r>,
    /// The owner name as declared in the zone, which is the wildcard name if a wildcard matched.
    pub(in crate::compile) declared: &'r [u8],
    pub(in crate::compile) rtype: u16,
    pub(in crate::compile) ttl: u32,
}

pub(in crate::compile) struct ZoneAnswer<'z> {
    plain: BodyEncoder<'z>,
    signed: Option<Signed<'z>>,
}

struct Signed<'z> {
    encoder: BodyEncoder<'z>,
    signer: Signer<'z>,
    denials: &'z Denials<'z>,
    /// Indexes of the denial records that the answer already contains.
    proofs: BTreeSet<usize>,
}

impl<'z> ZoneAnswer<'z> {
    /// Creates an answer for queries whose name is `base` or ends in `base`.
    pub(in crate::compile) fn new(
        base: &'z [u8],
        signing: Option<(Signer<'z>, &'z Denials<'z>)>,
    ) -> Self {
        let signed = signing.map(|(signer, denials)| Signed {
            encoder: BodyEncoder::new(base),
            signer,
            denials,
            proofs: BTreeSet::new(),
        });
        Self { plain: BodyEncoder::new(base), signed }
    }

    /// Adds an authoritative RRset, with its signatures in the signed version.
    pub(in crate::compile) fn add(
        &mut self,
        set: RrsetHeader<'_>,
        rdatas: &[&[u8]],
    ) -> Result<(), ZoneError> {
        self.plain.rrset(set.section, set.owner, set.rtype, set.ttl, rdatas);
        self.add_to_signed(set, rdatas)
    }

    /// Adds an RRset and its signatures to the signed version only.
    pub(super) fn add_to_signed(
        &mut self,
        set: RrsetHeader<'_>,
        rdatas: &[&[u8]],
    ) -> Result<(), ZoneError> {
        let Some(Signed { encoder, signer, .. }) = &mut self.signed else { return Ok(()) };
        let RrsetHeader { section, owner, declared, rtype, ttl } = set;
        let signatures = signer.sign(declared, rtype, ttl, rdatas)?;
        encoder.rrset(section, owner, rtype, ttl, rdatas);
        for signature in signatures {
            encoder.record(section, owner, rtype::RRSIG, ttl, &signature);
        }
        Ok(())
    }

    /// Adds a denial record and its signatures to the signed version only.
    pub(super) fn add_denial(
        &mut self,
        owner: &[u8],
        rtype: u16,
        ttl: u32,
        rdata: &[u8],
        signatures: &[Vec<u8>],
    ) {
        if let Some(Signed { encoder, .. }) = &mut self.signed {
            let (section, owner) = (Section::Authority, Owner::Name(owner));
            encoder.record(section, owner, rtype, ttl, rdata);
            for signature in signatures {
                encoder.record(section, owner, rtype::RRSIG, ttl, signature);
            }
        }
    }

    /// Adds an RRset that is never signed, such as delegation NS records or glue (RFC 4035 2.2).
    pub(super) fn add_unsigned(&mut self, set: RrsetHeader<'_>, rdatas: &[&[u8]]) {
        let RrsetHeader { section, owner, rtype, ttl, .. } = set;
        self.plain.rrset(section, owner, rtype, ttl, rdatas);
        if let Some(signed) = &mut self.signed {
            signed.encoder.rrset(section, owner, rtype, ttl, rdatas);
        }
    }

    /// Adds the denial records for `name`. They prove either that the name does not exist, or that it has only the
    /// listed record types.
    pub(super) fn prove(&mut self, name: &[u8]) {
        let Some(Signed { denials, proofs, .. }) = &mut self.signed else { return };
        let denials = *denials;
        let mut lacking = denials.proving(name);
        lacking.retain(|at| proofs.insert(*at));
        for denial in lacking.into_iter().filter_map(|at| denials.get(at)) {
            self.add_denial(
                &denial.owner,
                denials.rtype(),
                denials.ttl,
                &denial.rdata,
                &denial.signatures,
            );
        }
    }

    /// Stores an authoritative answer for an existing name or a wildcard. A wildcard answer is marked as needing a
    /// proof that the query name does not exist.
    pub(super) fn store_own(
        self,
        builder: &mut NamesBuilder,
        owner: &[u8],
        code: u16,
    ) -> Result<BodyId, ZoneError> {
        let proof = if owner.starts_with(b"\x01*") { Proof::Wildcard } else { Proof::NotNeeded };
        self.store(builder, header::AA, code, owner, proof)
    }

    /// Stores the answer. `proof` is the denial proof that must be added to the signed version at query time.
    pub(super) fn store(
        self,
        builder: &mut NamesBuilder,
        flags: u8,
        code: u16,
        owner: &[u8],
        proof: Proof,
    ) -> Result<BodyId, ZoneError> {
        let too_large = || ZoneError::TooLarge(text(owner));
        let plain = self.plain.finish(flags, code as u8).ok_or_else(too_large)?;
        Ok(match self.signed {
            None => builder.bodies.add(&plain)?,
            Some(signed) => {
                let signed = signed.encoder.finish(flags, code as u8).ok_or_else(too_large)?;
                builder.bodies.add_signed(&plain, &signed, proof)?
            }
        })
    }
}
