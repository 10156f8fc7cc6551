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
        let asked = name.get(..question.name_length.into()).unwrap_or_default();
        if proof == Proof::Whole {
            return [None; 3];
        }
        if let Some(own) = self.probe(name, question) {
            // The name exists, so only the query type needs to be denied.
            let denial =
                if proof == Proof::Negative { self.covering(own.zone, asked) } else { None };
            return [denial, None, None];
        }
        let Some(encloser) = self.encloser(name, question) else { return [None; 3] };
        let (zone, above) = (encloser.zone, encloser.name().unwrap_or_default());
        let mut wildcard: NameBuffer = [0; 256];
        if let Some((star, rest)) = wildcard.split_first_chunk_mut::<2>()
            && let Some(to) = rest.get_mut(..above.len())
        {
            *star = *b"\x01*";
            to.copy_from_slice(above);
        }
        let wildcard = wildcard.get(..2 + above.len()).unwrap_or_default();
        if self.denials.get(zone as usize).is_some_and(|denials| denials.is_hashed()) {
            return self.hashed_proofs(zone, asked, above, wildcard, proof);
        }
        let denial = self.covering(zone, asked);
        if proof == Proof::OtherThanWildcard && denial == self.covering(zone, wildcard) {
            return [None; 3];
        }
        let other = if proof == Proof::Negative { self.covering(zone, wildcard) } else { None };
        each_once([denial, other, None])
    }

    /// Selects NSEC3 proofs: that the closest encloser exists, that the next closer name does not, and that the
    /// wildcard is absent or lacks the type.
    #[inline(never)]
    fn hashed_proofs(
        &self,
        zone: u32,
        asked: &[u8],
        above: &[u8],
        wildcard: &[u8],
        proof: Proof,
    ) -> Proofs {
        let below = name::ancestry(asked).take_while(|name| name.len() > above.len()).last();
        let missing = self.covering(zone, below.unwrap_or(asked));
        match proof {
            // No closest encloser proof is needed, because the label count in the RRSIG identifies that name.
            Proof::Wildcard | Proof::Whole => [missing, None, None],
            Proof::OtherThanWildcard => {
                let is_own = missing == self.covering(zone, wildcard);
                let missing = if is_own { None } else { missing };
                each_once([self.covering(zone, above), missing, None])
            }
            Proof::Negative => {
                each_once([self.covering(zone, above), missing, self.covering(zone, wildcard)])
            }
        }
    }

    /// Returns the denial record of a zone that matches or covers a name.
    fn covering(&self, zone: u32, asked: &[u8]) -> Option<BodyId> {
        self.denials.get(zone as usize)?.covering(asked)
    }

    /// Returns the encoded denial record of a proof, with its signatures.
    #[inline]
    pub fn proof(&self, id: BodyId) -> Option<StoredBody<'_>> {
        Some(self.body(id)?.signed()?.1)
    }
}

/// Removes duplicate proofs, because one record can prove several facts.
fn each_once([one, two, three]: Proofs) -> Proofs {
    [one, two.filter(|_| two != one), three.filter(|_| three != one && three != two)]
}
