//! Selects the denial-of-existence proofs for a signed response (RFC 4035 3.1.3, RFC 5155 7.2).

use super::Names;
use crate::compile::bodies::{BodyId, Proof, StoredBody};
use crate::wire::name::{self, NameBuffer};
use crate::wire::question::Question;

/// Encoded records, ready to be copied into a response.
#[derive(Clone, Copy, Debug, Default)]
pub struct RecordBytes<'a> {
    pub bytes: &'a [u8],
    pub count: u16,
}

/// The proofs to append to a signed response. Each is an NSEC or NSEC3 record with its signatures.
pub type Proofs = [Option<BodyId>; 3];

impl Names {
    pub fn proofs(&self, name: &NameBuffer, question: &Question, proof: Proof) -> Proofs {
        let qname = name.get(..question.name_length.into()).unwrap_or_default();
        if proof == Proof::NotNeeded {
            return [None; 3];
        }
        if let Some(own) = self.probe(name, question) {
            // The name exists, so only the query type needs to be denied.
            let denial =
                if proof == Proof::Negative { self.covering(own.zone, qname) } else { None };
            return [denial, None, None];
        }
        let Some(encloser) = self.encloser(name, question) else { return [None; 3] };
        let (zone, encloser_name) = (encloser.zone, encloser.name().unwrap_or_default());
        let mut wildcard: NameBuffer = [0; 256];
        if let Some((star, rest)) = wildcard.split_first_chunk_mut::<2>()
            && let Some(to) = rest.get_mut(..encloser_name.len())
        {
            *star = *b"\x01*";
            to.copy_from_slice(encloser_name);
        }
        let wildcard = wildcard.get(..2 + encloser_name.len()).unwrap_or_default();
        if self.denials.get(zone as usize).is_some_and(|denials| denials.is_hashed()) {
            return self.hashed_proofs(zone, qname, encloser_name, wildcard, proof);
        }
        let denial = self.covering(zone, qname);
        if proof == Proof::OtherThanWildcard && denial == self.covering(zone, wildcard) {
            return [None; 3];
        }
        let other = if proof == Proof::Negative { self.covering(zone, wildcard) } else { None };
        deduplicate([denial, other, None])
    }

    /// Selects the NSEC3 proofs for a query name that does not exist. Every response must prove that the next closer
    /// name does not exist. A negative answer also proves that the closest encloser exists, and that the wildcard is
    /// absent or lacks the type. `Proof::OtherThanWildcard` adds the closest encloser proof, because its body already
    /// has the wildcard's record.
    #[inline(never)]
    fn hashed_proofs(
        &self,
        zone: u32,
        qname: &[u8],
        encloser_name: &[u8],
        wildcard: &[u8],
        proof: Proof,
    ) -> Proofs {
        let next_closer =
            name::ancestry(qname).take_while(|name| name.len() > encloser_name.len()).last();
        let missing = self.covering(zone, next_closer.unwrap_or(qname));
        match proof {
            // Prove only that the next closer name does not exist. The closest encloser needs no proof, because the
            // label count in the RRSIG identifies it.
            Proof::Wildcard | Proof::NotNeeded => [missing, None, None],
            Proof::OtherThanWildcard => {
                let is_own = missing == self.covering(zone, wildcard);
                let missing = if is_own { None } else { missing };
                deduplicate([self.covering(zone, encloser_name), missing, None])
            }
            Proof::Negative => deduplicate([
                self.covering(zone, encloser_name),
                missing,
                self.covering(zone, wildcard),
            ]),
        }
    }

    /// Returns the denial record of a zone that matches or covers a name.
    fn covering(&self, zone: u32, qname: &[u8]) -> Option<BodyId> {
        self.denials.get(zone as usize)?.covering(qname)
    }

    /// Returns the encoded denial record of a proof, with its signatures.
    #[inline]
    pub fn proof(&self, id: BodyId) -> Option<StoredBody<'_>> {
        Some(self.body(id)?.signed()?.1)
    }
}

/// Removes duplicate proofs, because one record can prove several facts.
fn deduplicate([one, two, three]: Proofs) -> Proofs {
    [one, two.filter(|_| two != one), three.filter(|_| three != one && three != two)]
}
