//! Sets of regions, identified by their position in a pool.

/// A bit set of region positions, large enough for [`REGIONS_MAX`](gslb_model::limits::REGIONS_MAX) regions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RegionSet([u64; 4]);

impl RegionSet {
    pub fn contains(self, region: usize) -> bool {
        self.0.get(region / 64).is_some_and(|word| word >> (region % 64) & 1 == 1)
    }

    pub fn insert(&mut self, region: usize) {
        if let Some(word) = self.0.get_mut(region / 64) {
            *word |= 1 << (region % 64);
        }
    }

    pub fn is_empty(self) -> bool {
        self == Self::default()
    }

    pub fn len(self) -> usize {
        self.0.iter().map(|word| word.count_ones() as usize).sum()
    }

    pub fn union(self, other: Self) -> Self {
        self.zip(other, |a, b| a | b)
    }

    pub fn intersection(self, other: Self) -> Self {
        self.zip(other, |a, b| a & b)
    }

    pub fn without(self, other: Self) -> Self {
        self.zip(other, |a, b| a & !b)
    }

    /// Returns the positions in ascending order.
    pub fn iter(mut self) -> impl Iterator<Item = usize> + Clone {
        std::iter::from_fn(move || {
            let (index, word) = self.0.iter_mut().enumerate().find(|(_, word)| **word != 0)?;
            let bit = word.trailing_zeros() as usize;
            *word &= *word - 1;
            Some(index * 64 + bit)
        })
    }

    /// Returns the set of the positions of the items that satisfy `is_wanted`.
    pub fn filter<T>(items: &[T], is_wanted: impl Fn(&T) -> bool) -> Self {
        items.iter().enumerate().filter(|(_, item)| is_wanted(item)).map(|(at, _)| at).collect()
    }

    fn zip(mut self, other: Self, join: impl Fn(u64, u64) -> u64) -> Self {
        self.0.iter_mut().zip(other.0).for_each(|(word, other)| *word = join(*word, other));
        self
    }
}

impl FromIterator<usize> for RegionSet {
    fn from_iter<I: IntoIterator<Item = usize>>(regions: I) -> Self {
        let mut set = Self::default();
        regions.into_iter().for_each(|region| set.insert(region));
        set
    }
}
