//! Content-defined chunking: an insertion moves only the cuts next to it.
//!
//! Where the cuts lie is the proposer's own affair: whoever reads what was cut is told every length.

#[derive(Clone, Copy, Debug)]
pub(crate) struct Chunker {
    /// No piece but the last is smaller.
    pub(crate) least: usize,
    /// Beyond the least one, a cut comes after so many bytes on average; a power of two.
    pub(crate) every: u64,
    pub(crate) most: usize,
}

/// A number for each byte, by splitmix64: any that look random would do.
static GEAR: [u64; 256] = gear();

const fn gear() -> [u64; 256] {
    let mut table = [0; 256];
    let mut at = 0;
    let mut seed: u64 = 0;
    while at < table.len() {
        seed = seed.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut z = seed;
        z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        #[expect(clippy::indexing_slicing, reason = "below its length")]
        {
            table[at] = z ^ (z >> 31);
        }
        at += 1;
    }
    table
}

impl Chunker {
    /// The pieces, one behind the other; none of no bytes.
    pub(crate) fn pieces<'b>(&self, bytes: &'b [u8]) -> impl Iterator<Item = &'b [u8]> {
        let (cut, mut rest) = (*self, bytes);
        std::iter::from_fn(move || {
            if rest.is_empty() {
                return None;
            }
            let (piece, tail) = rest.split_at_checked(cut.length(rest)).unwrap_or((rest, &[]));
            rest = tail;
            Some(piece)
        })
    }

    #[expect(
        clippy::indexing_slicing,
        reason = "below the lengths; with iterators, tests of large zones crawl"
    )]
    fn length(&self, bytes: &[u8]) -> usize {
        let (end, shift) = (bytes.len().min(self.most), 64 - self.every.trailing_zeros());
        // The high bits know the last 64 bytes.
        let (mut hash, mut at) = (0_u64, self.least.saturating_sub(64));
        while at < end {
            hash = (hash << 1).wrapping_add(GEAR[bytes[at] as usize]);
            at += 1;
            if at >= self.least && hash >> shift == 0 {
                return at;
            }
        }
        end
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    const CUT: Chunker = Chunker { least: 256, every: 1024, most: 4096 };

    fn noise(length: usize) -> Vec<u8> {
        let bytes = |n: u64| gear()[(n % 256) as usize].wrapping_mul(n | 1).to_le_bytes();
        (0..length as u64 / 8).flat_map(bytes).collect()
    }

    #[test]
    fn the_pieces_are_the_whole_and_of_the_lengths_that_were_asked_for() {
        let bytes = noise(200_000);
        let pieces: Vec<&[u8]> = CUT.pieces(&bytes).collect();
        assert_eq!(pieces.concat(), bytes);
        let (last, rest) = pieces.split_last().unwrap();
        assert!(rest.iter().all(|p| (CUT.least..=CUT.most).contains(&p.len())));
        assert!((1..=CUT.most).contains(&last.len()));
        assert!((80..300).contains(&pieces.len()), "{}", pieces.len());
        assert_eq!(CUT.pieces(&[]).count(), 0);
        let same = vec![0; 10_000];
        assert_eq!(CUT.pieces(&same).map(<[u8]>::len).max(), Some(CUT.most));
    }

    #[test]
    fn an_insertion_changes_the_pieces_beside_it_only() {
        let old = noise(200_000);
        let mut new = old.clone();
        new.splice(100_000..100_000, *b"something else");
        let before: BTreeSet<&[u8]> = CUT.pieces(&old).collect();
        let changed = CUT.pieces(&new).filter(|piece| !before.contains(piece)).count();
        assert!((1..=3).contains(&changed), "{changed}");
    }
}
