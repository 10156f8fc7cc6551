//! Encodes every answer of a zone that does not depend on the client.

use super::build::{Part, ZoneError};
use super::tree::{Node, Rrset, Tree};
use super::zone_answer::{RrsetHeader, ZoneAnswer};
use crate::compile::bodies::{BodyId, Proof};
use crate::compile::dnssec::denials::{ADDRESSES, Denials, address_types};
use crate::compile::dnssec::signing::Signer;
use crate::compile::names::{
    DenialOrder, Denied, Dname, Kind, NameDraft, NamesBuilder, Negative, Redirect, Slot,
};
use crate::wire::body::{Owner, Section};
use crate::wire::code::{rcode, rtype};
use crate::wire::{header, name};
use std::iter::Peekable;
use std::slice;

/// The signer and the denial records of a signed zone.
type Signed<'t> = (Signer<'t>, &'t Denials<'t>);

/// Maximum number of glue addresses in a referral. DNS updates limit the size of each address RRset but not the number
/// of name servers. Without this limit, a referral could overflow a message and make the whole zone unservable.
const GLUE_MAX: usize = 500;

/// Compiles one zone, and holds the answers that all its names share.
pub(in crate::compile) struct ZoneCompiler<'t, 'a> {
    pub(in crate::compile) tree: &'t Tree<'a>,
    pub(in crate::compile) signing: Option<Signed<'t>>,
    /// The names to recompile, or `None` to compile all names.
    part: Option<&'t Part<'t>>,
    number: u32,
    soa: &'a [u8],
    negative_ttl: u32,
    nodata: BodyId,
    /// The encoded answers to NSEC queries, each with its owner name.
    denials: Vec<(&'t [u8], BodyId)>,
}

impl<'t, 'a: 't> ZoneCompiler<'t, 'a> {
    pub(in crate::compile) fn new(
        tree: &'t Tree<'a>,
        signing: Option<Signed<'t>>,
        part: Option<&'t Part<'t>>,
        builder: &mut NamesBuilder,
    ) -> Result<Self, ZoneError> {
        let (soa, negative_ttl) = tree.soa()?;
        let (number, nodata) = part.map_or((0, BodyId(0)), |part| (part.number, part.nodata));
        let denials = Vec::new();
        let mut zone = Self { tree, signing, part, number, soa, negative_ttl, nodata, denials };
        let encode =
            |(_, all): Signed<'t>| all.encode(tree.apex, |name| zone.is_due(name), builder);
        let encoded = signing.map(encode).transpose()?.unwrap_or_default();
        let hashes = signing.map_or(&[][..], |(_, all)| all.hashes());
        match part {
            None => {
                let nodata = zone.negative(rcode::NOERROR, builder)?;
                let negative =
                    Negative { nodata, nxdomain: zone.negative(rcode::NXDOMAIN, builder)? };
                zone.number = builder.add_zone(negative, DenialOrder::new(&encoded, hashes));
                zone.nodata = nodata;
            }
            Some(part) if signing.is_some() => {
                let order = builder.denials(number).ok_or(ZoneError::Full)?;
                part.due.iter().for_each(|name| order.remove(name));
                encoded.iter().for_each(|(name, id)| order.insert(name, *id));
            }
            Some(_) => {}
        }
        if hashes.is_empty() {
            zone.denials = encoded;
        }
        Ok(zone)
    }

    fn negative(&self, code: u16, builder: &mut NamesBuilder) -> Result<BodyId, ZoneError> {
        let mut answer = self.answer(self.tree.apex);
        self.add_negative_soa(&mut answer)?;
        answer.store(builder, header::AA, code, self.tree.apex, Proof::Negative)
    }

    fn is_due(&self, name: &[u8]) -> bool {
        self.part.is_none_or(|part| part.due.contains(name))
    }

    /// Returns the names to compile, excluding names that are occluded by a zone cut or a DNAME record.
    fn due(&self) -> impl Iterator<Item = &'t Node<'a>> {
        self.tree.nodes.iter().filter(|node| !node.occluded && self.is_due(node.owner))
    }

    /// Returns the names that were looked up, or whose denial records were used, since the last call.
    fn take_dependencies(&self) -> Vec<Box<[u8]>> {
        let mut read = self.tree.take_looked_up();
        let used = self.signing.into_iter().flat_map(|(_, denials)| denials.take_used());
        read.extend(used.map(Box::from));
        read
    }

    pub(in crate::compile) fn answer<'b>(&self, base: &'b [u8]) -> ZoneAnswer<'b>
    where
        't: 'b,
    {
        ZoneAnswer::new(base, self.signing)
    }

    /// Adds the SOA record that every negative answer carries (RFC 2308 2).
    pub(super) fn add_negative_soa(&self, answer: &mut ZoneAnswer<'_>) -> Result<(), ZoneError> {
        let (section, declared) = (Section::Authority, self.tree.apex);
        let (owner, ttl) = (Owner::Name(declared), self.negative_ttl);
        answer.add(RrsetHeader { section, owner, declared, rtype: rtype::SOA, ttl }, &[self.soa])
    }

    /// Builds the answer to a DS query for `owner`, with this zone as the parent.
    fn ds(&self, owner: &[u8], builder: &mut NamesBuilder) -> Result<Slot, ZoneError> {
        let node = self.tree.node(owner);
        if let Some(rrset) = node.and_then(|node| self.tree.rrset(node, rtype::DS)) {
            return Ok(Slot::Body(self.plain(owner, rrset, builder)?));
        }
        if self.signing.is_none() {
            return Ok(Slot::Body(self.nodata));
        }
        // Add the denial proof at compile time. If the name is the apex of a child zone, a lookup at query time would
        // wrongly search the child zone for the proof.
        let mut answer = self.answer(owner);
        self.add_negative_soa(&mut answer)?;
        answer.prove(owner);
        Ok(Slot::Body(answer.store(
            builder,
            header::AA,
            rcode::NOERROR,
            owner,
            Proof::NotNeeded,
        )?))
    }

    /// Compiles the selected names into a scratch builder and discards the result. The only purpose is to record which
    /// other names they look up.
    pub(super) fn try_names(&self, scratch: &mut NamesBuilder) -> Result<(), ZoneError> {
        self.due().try_for_each(|node| self.answers(node, scratch).map(drop))
    }

    fn answers(
        &self,
        node: &Node<'a>,
        builder: &mut NamesBuilder,
    ) -> Result<NameDraft<'a>, ZoneError> {
        if node.is_cut {
            self.cut(node, builder)
        } else if let Some((ttl, target)) = self.tree.cname(node) {
            self.alias(node.owner, ttl, target, builder)
        } else {
            self.data(node, builder)
        }
    }

    /// Compiles the zone's names into `builder`. `above` is the closest locally served ancestor zone.
    pub(in crate::compile) fn compile(
        &self,
        above: Option<&Self>,
        builder: &mut NamesBuilder,
    ) -> Result<(), ZoneError> {
        let mut denials = self.denials.iter().peekable();
        for node in self.due() {
            geo::checkpoint::step();
            self.take_dependencies();
            let mut draft = self.answers(node, builder)?;
            let mut read = self.take_dependencies();
            // The DS records at a cut belong to the parent zone, even if both zones are served locally (RFC 4035
            // 3.1.4.1).
            if let Some(above) = above.filter(|_| node.owner == self.tree.apex) {
                above.take_dependencies();
                draft.types.retain(|(rtype, _)| *rtype != rtype::DS);
                draft.types.push((rtype::DS, above.ds(node.owner, builder)?));
                read.extend(above.take_dependencies());
            }
            if let Some(nsec) = next_denial(&mut denials, node.owner) {
                draft.types.extend(self.denial_types(node.owner, nsec, builder)?);
            } else if !node.is_cut
                && let Some(signature) = self.one_signature(node, builder)?
            {
                draft.types.push((rtype::RRSIG, signature));
            }
            draft.types.sort_unstable_by_key(|(rtype, _)| *rtype);
            builder.add(&draft)?;
            read.sort_unstable();
            read.dedup();
            read.iter()
                .filter(|name| ***name != *node.owner)
                .for_each(|dependency| builder.add_dependency(dependency));
            self.redirect(node, builder)?;
        }
        Ok(())
    }

    /// Builds the answers to NSEC and RRSIG queries. An RRSIG query gets the signatures of only one RRset, just as an
    /// ANY query gets only one RRset.
    fn denial_types(
        &self,
        owner: &'a [u8],
        nsec: BodyId,
        builder: &mut NamesBuilder,
    ) -> Result<Vec<(u16, Slot)>, ZoneError> {
        let own = self.signing.and_then(|(_, all)| all.own(owner).zip(Some(all.ttl)));
        let Some((denial, ttl)) = own else { return Ok(Vec::new()) };
        // A name that matches a wildcard gets the wildcard's NSEC record, with the query name as its owner.
        let nsec = if owner.starts_with(b"\x01*") {
            let mut answer = self.answer(base(owner));
            answer.add(qname_rrset(owner, rtype::NSEC, ttl), &[&denial.rdata])?;
            answer.store_own(builder, owner, rcode::NOERROR)?
        } else {
            nsec
        };
        let signature = self.signatures(owner, ttl, &denial.signatures, builder)?;
        Ok(vec![(rtype::NSEC, Slot::Body(nsec)), (rtype::RRSIG, signature)])
    }

    /// Builds the answer to an RRSIG query for a name without an NSEC record, as in an NSEC3 zone. Returns `None` if
    /// the name has no signed static records.
    fn one_signature(
        &self,
        node: &Node<'a>,
        builder: &mut NamesBuilder,
    ) -> Result<Option<Slot>, ZoneError> {
        // Skip the SOA record, because its signature changes with every serial.
        let first = self.tree.rrsets(node).find(|rrset| rrset.rtype() != rtype::SOA);
        let (Some((signer, _)), Some(rrset)) = (self.signing, first) else { return Ok(None) };
        let signatures = signer.sign(node.owner, rrset.rtype(), rrset.ttl(), &rrset.rdatas())?;
        self.signatures(node.owner, rrset.ttl(), &signatures, builder).map(Some)
    }

    fn signatures(
        &self,
        owner: &[u8],
        ttl: u32,
        signatures: &[Vec<u8>],
        builder: &mut NamesBuilder,
    ) -> Result<Slot, ZoneError> {
        let mut answer = self.answer(base(owner));
        let rdatas: Vec<&[u8]> = signatures.iter().map(|signature| &**signature).collect();
        answer.add_unsigned(qname_rrset(owner, rtype::RRSIG, ttl), &rdatas);
        Ok(Slot::Body(answer.store_own(builder, owner, rcode::NOERROR)?))
    }

    /// Adds a wildcard-like entry that answers for all names below a DNAME record. Names below the DNAME that are not
    /// occluded keep their own answers.
    fn redirect(&self, node: &Node<'a>, builder: &mut NamesBuilder) -> Result<(), ZoneError> {
        let Some((ttl, target)) = self.tree.dname(node) else { return Ok(()) };
        let below = [b"\x01*", node.owner].concat();
        if self.tree.node(&below).is_some_and(|node| !node.occluded)
            || below.len() > name::MAX_LENGTH
        {
            return Ok(());
        }
        let owner_length = u8::try_from(node.owner.len()).map_err(|_| ZoneError::Full)?;
        let sign = |(signer, _): Signed<'_>| signer.sign(node.owner, rtype::DNAME, ttl, &[target]);
        let signatures = self.signing.map(sign).transpose()?.unwrap_or_default();
        let signatures = signatures.into_iter().map(Vec::into_boxed_slice).collect();
        let dname = Dname { owner_length, ttl, target: target.into(), signatures };
        let default = builder.add_redirect(Redirect::Below(dname));
        // Mark the DNAME's wildcard entry as a zone cut, so that it also answers for names below the literal `*` label.
        let (kind, zone, types) = (Kind::Cut, self.number, Vec::new());
        Ok(builder.add(&NameDraft { owner: &below, kind, zone, types, default })?)
    }

    pub(in crate::compile) fn draft(&self, owner: &'a [u8]) -> NameDraft<'a> {
        let default = Slot::Body(self.nodata);
        NameDraft { owner, kind: Kind::Name, zone: self.number, types: Vec::new(), default }
    }

    /// Builds the answers for a name with its own records, an empty non-terminal, or a steered name.
    fn data(
        &self,
        node: &Node<'a>,
        builder: &mut NamesBuilder,
    ) -> Result<NameDraft<'a>, ZoneError> {
        let mut draft = self.draft(node.owner);
        for rrset in self.tree.rrsets(node) {
            let body = self.plain(node.owner, rrset, builder)?;
            draft.types.push((rrset.rtype(), Slot::Body(body)));
        }
        if let Some(steered) = self.tree.steered(node) {
            let slot = Slot::Steered(steered.id);
            let nodata = steered.nodata(|denied| self.steered_nodata(node, denied, builder))?;
            builder.set_nodata(steered.id, nodata);
            if steered.kind.alias {
                (draft.types, draft.default) = (Vec::new(), slot);
            } else {
                draft.types.retain(|(rtype, _)| !ADDRESSES.contains(rtype));
                draft.types.splice(..0, address_types(steered.kind).map(|rtype| (rtype, slot)));
                for (rtype, id) in steered.records {
                    builder.set_nodata(*id, nodata);
                    draft.types.push((*rtype, Slot::Steered(*id)));
                }
            }
        }
        // One RRset is a sufficient answer to ANY (RFC 8482 4.1).
        if let Some((_, first)) = draft.types.first().copied() {
            draft.types.push((rtype::ANY, first));
        }
        Ok(draft)
    }

    /// Builds the NODATA answer that a steered name gives while it has no records to serve. Its normal denial record
    /// lists the steered types, so a signed zone needs a second denial record without them.
    fn steered_nodata(
        &self,
        node: &Node<'a>,
        denied: Denied,
        builder: &mut NamesBuilder,
    ) -> Result<BodyId, ZoneError> {
        if self.signing.and_then(|(_, denials)| denials.own(node.owner)).is_none() {
            return Ok(self.nodata);
        }
        let mut answer = self.answer(base(node.owner));
        self.deny_steered(&mut answer, node, denied)?;
        let is_wildcard = node.owner.starts_with(b"\x01*");
        let proof = if is_wildcard { Proof::OtherThanWildcard } else { Proof::NotNeeded };
        answer.store(builder, header::AA, rcode::NOERROR, node.owner, proof)
    }

    /// Adds the SOA record and, in a signed zone, a denial record to `answer`. The denial record proves that the
    /// steered name currently has no records of the `denied` types.
    pub(super) fn deny_steered(
        &self,
        answer: &mut ZoneAnswer<'_>,
        node: &Node<'a>,
        denied: Denied,
    ) -> Result<(), ZoneError> {
        self.add_negative_soa(answer)?;
        let own = self.signing.and_then(|(_, denials)| denials.own(node.owner));
        let (Some((signer, denials)), Some(own)) = (self.signing, own) else { return Ok(()) };
        let rdata = denials.without_types(self.tree, node, denied);
        let (rtype, ttl) = (denials.rtype(), denials.ttl);
        let signatures = signer.sign(&own.owner, rtype, ttl, &[&rdata])?;
        answer.add_denial(&own.owner, rtype, ttl, &rdata, &signatures);
        Ok(())
    }

    fn plain(
        &self,
        owner: &[u8],
        rrset: Rrset<'_, '_>,
        builder: &mut NamesBuilder,
    ) -> Result<BodyId, ZoneError> {
        let mut answer = self.answer(base(owner));
        answer.add(qname_rrset(owner, rrset.rtype(), rrset.ttl()), &rrset.rdatas())?;
        answer.store_own(builder, owner, rcode::NOERROR)
    }

    /// Builds the answers at a zone cut: a referral for every type except DS (RFC 1034 4.3.2 step 3b), with all glue
    /// (RFC 9471).
    fn cut(&self, node: &Node<'a>, builder: &mut NamesBuilder) -> Result<NameDraft<'a>, ZoneError> {
        let owner = node.owner;
        let mut draft = self.draft(owner);
        draft.kind = Kind::Cut;
        draft.types.push((rtype::DS, self.ds(owner, builder)?));
        let mut answer = self.answer(owner);
        if let Some(servers) = self.tree.rrset(node, rtype::NS) {
            let section = Section::Authority;
            let set = RrsetHeader {
                section,
                rtype: rtype::NS,
                ttl: servers.ttl(),
                ..named_rrset(owner, owner)
            };
            let names = servers.rdatas();
            answer.add_unsigned(set, &names);
            // A signed referral includes the DS records, or a proof that there are none (RFC 4035 3.1.4).
            match self.tree.rrset(node, rtype::DS) {
                Some(ds) => {
                    let set = RrsetHeader { rtype: rtype::DS, ttl: ds.ttl(), ..set };
                    answer.add_to_signed(set, &ds.rdatas())?;
                }
                None => answer.prove(owner),
            }
            let mut room = GLUE_MAX;
            for server in names {
                let server = server.to_ascii_lowercase();
                let Some(glue) = self.tree.node(&server) else { continue };
                for family in [rtype::A, rtype::AAAA] {
                    let Some(rrset) = self.tree.rrset(glue, family) else { continue };
                    let Some(left) = room.checked_sub(rrset.rdatas().len()) else { continue };
                    room = left;
                    let (section, ttl) = (Section::Additional, rrset.ttl());
                    let set = RrsetHeader {
                        section,
                        rtype: family,
                        ttl,
                        ..named_rrset(&server, &server)
                    };
                    answer.add_unsigned(set, &rrset.rdatas());
                }
            }
        }
        let body = answer.store(builder, 0, rcode::NOERROR, owner, Proof::NotNeeded)?;
        draft.default = Slot::Body(body);
        Ok(draft)
    }
}

/// Adds a zone that cannot be served. Every query at or below its apex gets SERVFAIL.
pub(super) fn add_failing(
    apex: &[u8],
    failure: Slot,
    builder: &mut NamesBuilder,
) -> Result<(), ZoneError> {
    // Every zone entry needs negative answers, so store a placeholder. It is never served.
    let body =
        ZoneAnswer::new(apex, None).store(builder, 0, rcode::SERVFAIL, apex, Proof::NotNeeded)?;
    let zone = builder.add_zone(Negative { nodata: body, nxdomain: body }, DenialOrder::default());
    let (kind, types, default) = (Kind::Cut, Vec::new(), failure);
    Ok(builder.add(&NameDraft { owner: apex, kind, zone, types, default })?)
}

/// Advances the sorted iterator `denials` to `owner`. Returns the denial record of `owner`, or `None` if it has none.
fn next_denial(
    denials: &mut Peekable<slice::Iter<'_, (&[u8], BodyId)>>,
    owner: &[u8],
) -> Option<BodyId> {
    // Skip the denial records of child zone apexes.
    while denials.next_if(|(name, _)| name::canonical_cmp(name, owner).is_lt()).is_some() {}
    denials.next_if(|(name, _)| *name == owner).map(|(_, id)| *id)
}

/// Returns the header of an answer-section RRset that is owned by the query name.
pub(in crate::compile) fn qname_rrset(declared: &[u8], rtype: u16, ttl: u32) -> RrsetHeader<'_> {
    RrsetHeader { section: Section::Answer, owner: Owner::Question, declared, rtype, ttl }
}

/// Returns the header of an RRset that is owned by another name. The caller sets the type and TTL.
pub(super) fn named_rrset<'r>(owner: &'r [u8], declared: &'r [u8]) -> RrsetHeader<'r> {
    let (section, owner) = (Section::Answer, Owner::Name(owner));
    RrsetHeader { section, owner, declared, rtype: 0, ttl: 0 }
}

/// Returns the suffix of the query name that is known at compile time: the owner itself, or the parent of a wildcard.
pub(in crate::compile) fn base(owner: &[u8]) -> &[u8] {
    owner.strip_prefix(b"\x01*").unwrap_or(owner)
}
