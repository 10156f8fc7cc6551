//! The nodes of a run, and their locations.

use gslb_tests::load::random::Random;
use std::fmt;

/// The numbers of voters in the two sites, not counting a witness.
const SHAPES: [[u64; 2]; 5] = [[2, 1], [2, 1], [3, 2], [2, 2], [1, 1]];

#[derive(Clone, Debug)]
pub(super) struct Layout {
    /// The members of each site, including the standby. The first site has the founder, and at least as many voters as
    /// the second.
    pub(super) sites: [Vec<u64>; 2],
    pub(super) standby: Option<u64>,
    pub(super) witness: Option<u64>,
    pub(super) observer: Option<u64>,
}

impl Layout {
    pub(super) fn generate(random: &mut Random) -> Self {
        let [first, second] = SHAPES[random.below(SHAPES.len())];
        let mut last_id = first + second;
        let mut sites: [Vec<u64>; 2] = [(1..=first).collect(), (first + 1..=last_id).collect()];
        let mut add_if = |is_present: bool| {
            last_id += u64::from(is_present);
            is_present.then_some(last_id)
        };
        let standby = add_if(random.below(4) == 0);
        let witness = add_if(first == 1 || random.below(5) == 0);
        let observer = add_if(random.below(4) == 0);
        sites[random.below(2)].extend(standby);
        Self { sites, standby, witness, observer }
    }

    /// Returns the members that answer queries, in the order of their IDs.
    pub(super) fn serving_members(&self) -> Vec<u64> {
        (1..=self.sites.concat().len() as u64).collect()
    }

    pub(super) fn members(&self) -> Vec<u64> {
        self.serving_members().into_iter().chain(self.witness).collect()
    }

    pub(super) fn nodes(&self) -> Vec<u64> {
        self.members().into_iter().chain(self.observer).collect()
    }

    /// Returns the kind and the ID of each node that is not an ordinary voter.
    pub(super) fn extras(&self) -> impl Iterator<Item = (&'static str, u64)> {
        let all =
            [("standby", self.standby), ("witness", self.witness), ("observer", self.observer)];
        all.into_iter().filter_map(|(kind, id)| Some((kind, id?)))
    }
}

impl fmt::Display for Layout {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?} + {:?}", self.sites[0], self.sites[1])?;
        self.extras().try_for_each(|(kind, id)| write!(f, ", {kind} {id}"))
    }
}
