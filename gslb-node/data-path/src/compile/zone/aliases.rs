//! Compiles the answers for CNAME records. A CNAME chain is followed as far as it stays in the zone. One answer is
//! compiled for each record type that the last name of the chain has.

use super::build::ZoneError;
use super::cname_chain::{self, Chain, End, Link};
use super::tree::Node;
use super::zone_answer::{RrsetHeader, ZoneAnswer};
use super::zone_compiler::{ZoneCompiler, base, named_rrset, qname_rrset};
use crate::compile::dnssec::denials::{ADDRESSES, address_types};
use crate::compile::names::{NameDraft, NamesBuilder, Redirect, Slot, SteeredAlias};
use crate::wire::code::{rcode, rtype};

struct Alias<'t, 'a> {
    owner: &'a [u8],
    ttl: u32,
    target: &'a [u8],
    chain: Chain<'t, 'a>,
}

impl<'t, 'a: 't> ZoneCompiler<'t, 'a> {
    pub(in crate::compile) fn alias(
        &self,
        owner: &'a [u8],
        ttl: u32,
        target: &'a [u8],
        builder: &mut NamesBuilder,
    ) -> Result<NameDraft<'a>, ZoneError> {
        let alias = Alias { owner, ttl, target, chain: cname_chain::follow(self.tree, target) };
        let chain = &alias.chain;
        let mut draft = self.draft(owner);
        let cname_only =
            Slot::Body(self.links(&alias, &[])?.store_own(builder, owner, rcode::NOERROR)?);
        draft.types.extend([(rtype::CNAME, cname_only), (rtype::ANY, cname_only)]);
        let mut rest = self.links(&alias, &chain.links)?;
        // The RCODE comes from the last name of the chain (RFC 6604 3).
        let code = match chain.end {
            End::Unresolved => {
                chain.prove(&mut rest);
                rcode::NOERROR
            }
            End::Missing => {
                self.add_negative_soa(&mut rest)?;
                chain.prove(&mut rest);
                rest.prove(&chain.last);
                rest.prove(&[b"\x01*", self.tree.closest_encloser(&chain.last)].concat());
                rcode::NXDOMAIN
            }
            // In a signed zone, omit the steered records if the chain involves a wildcard, and let the resolver query
            // the target. The wildcard proofs would have to come after the steered records, which are chosen only at
            // query time.
            End::Steered(node)
                if self.signing.is_some()
                    && (owner.starts_with(b"\x01*") || chain.has_wildcard(node)) =>
            {
                chain.prove(&mut rest);
                rcode::NOERROR
            }
            End::Steered(node) | End::Node(node) => {
                self.add_static_answers(&alias, node, &mut draft, builder)?;
                if self.add_steered_answers(&alias, node, &mut draft, builder)? {
                    return Ok(draft);
                }
                self.add_negative_soa(&mut rest)?;
                chain.prove(&mut rest);
                rest.prove(&chain.last);
                rest.prove(node.owner);
                rcode::NOERROR
            }
        };
        draft.default = Slot::Body(rest.store_own(builder, owner, code)?);
        Ok(draft)
    }

    /// Returns an answer with the alias's own CNAME record, followed by the CNAME records of `links`.
    fn links<'b>(
        &self,
        Alias { owner, ttl, target, .. }: &Alias<'_, 'b>,
        links: &[Link<'_>],
    ) -> Result<ZoneAnswer<'b>, ZoneError>
    where
        't: 'b,
    {
        let mut answer = self.answer(base(owner));
        answer.add(qname_rrset(owner, rtype::CNAME, *ttl), &[target])?;
        for Link { owner, declared, ttl, target } in links {
            let set =
                RrsetHeader { rtype: rtype::CNAME, ttl: *ttl, ..named_rrset(owner, declared) };
            answer.add(set, &[target])?;
        }
        Ok(answer)
    }

    /// Adds an answer for each type of static record at the last name of the chain.
    fn add_static_answers(
        &self,
        alias: &Alias<'t, 'a>,
        node: &Node<'a>,
        draft: &mut NameDraft<'a>,
        builder: &mut NamesBuilder,
    ) -> Result<(), ZoneError> {
        let chain = &alias.chain;
        let is_steered = self.tree.steered(node).is_some();
        let is_steered_type = |rtype| is_steered && ADDRESSES.contains(&rtype);
        for rrset in self.tree.rrsets(node).filter(|rrset| !is_steered_type(rrset.rtype())) {
            let mut answer = self.links(alias, &chain.links)?;
            let (rtype, ttl) = (rrset.rtype(), rrset.ttl());
            let set = RrsetHeader { rtype, ttl, ..named_rrset(&chain.last, node.owner) };
            answer.add(set, &rrset.rdatas())?;
            chain.prove(&mut answer);
            if node.owner != chain.last.as_slice() {
                answer.prove(&chain.last);
            }
            let body = answer.store_own(builder, alias.owner, rcode::NOERROR)?;
            draft.types.push((rtype, Slot::Body(body)));
        }
        Ok(())
    }

    /// Adds the client-dependent answers if the chain ends at a steered name. Returns `true` if those answers cover all
    /// query types.
    fn add_steered_answers(
        &self,
        alias: &Alias<'t, 'a>,
        node: &Node<'a>,
        draft: &mut NameDraft<'a>,
        builder: &mut NamesBuilder,
    ) -> Result<bool, ZoneError> {
        let Some(steered) = self.tree.steered(node) else { return Ok(false) };
        let aliases = self.links(alias, &alias.chain.links)?;
        let aliases = aliases.store_own(builder, alias.owner, rcode::NOERROR)?;
        let nodata = steered.nodata(|denied| {
            let mut answer = self.links(alias, &alias.chain.links)?;
            self.deny_steered(&mut answer, node, denied)?;
            answer.store_own(builder, alias.owner, rcode::NOERROR)
        })?;
        let to = SteeredAlias { aliases, nodata, to: steered.id };
        let slot = builder.add_redirect(Redirect::Alias(to));
        if steered.kind.alias {
            draft.default = slot;
        } else {
            draft.types.extend(address_types(steered.kind).map(|rtype| (rtype, slot)));
            for (rtype, id) in steered.records {
                let to = SteeredAlias { aliases, nodata, to: *id };
                draft.types.push((*rtype, builder.add_redirect(Redirect::Alias(to))));
            }
        }
        Ok(steered.kind.alias)
    }
}

impl Chain<'_, '_> {
    /// Adds the denial proofs for the names of the chain that matched a wildcard. Call this after adding all answer
    /// records.
    fn prove(&self, answer: &mut ZoneAnswer<'_>) {
        let wild = self.links.iter().filter(|link| link.declared != link.owner.as_slice());
        wild.for_each(|link| answer.prove(&link.owner));
    }

    /// Returns whether any name of the chain, including the last, matched a wildcard.
    fn has_wildcard(&self, end: &Node<'_>) -> bool {
        let is_wild = |link: &Link<'_>| link.declared != link.owner.as_slice();
        self.links.iter().any(is_wild) || end.owner != self.last.as_slice()
    }
}
