//! Draws a steered name with its pools, regions and endpoints. An endpoint can be an alias to a further name.

use gslb_tools::random::{Random, one_in, pick};

pub(super) const REGIONS: usize = 5;
pub(super) const DEFAULT_WEIGHT: u16 = 100;

/// The most names that are nested below the outermost one, along one path.
const DEPTH_MAX: usize = 2;

pub(super) struct Service {
    /// The `weight` of each region. Only the last one can be 0.
    pub region_weights: [u16; REGIONS],
    pub name: Name,
    /// The number of IDs in use. Names, pools and endpoints share one sequence.
    pub ids: usize,
    pub has_ecs: bool,
    /// The number of the first client's /24 network.
    pub first_network: u32,
}

pub(super) struct Name {
    pub id: usize,
    pub is_apex: bool,
    pub policy: Policy,
    pub pools: Vec<Pool>,
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Policy {
    pub ranking: Option<Ranking>,
    pub selection: Option<Selection>,
    pub max_answers: Option<u8>,
    pub has_separate_families: bool,
}

/// A filter that ranks the region `backup` below all others for the clients of the test.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Ranking {
    Failover { backup: usize },
    Geo { backup: usize },
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Selection {
    Weighted,
    Sticky,
    All,
}

pub(super) struct Pool {
    pub id: usize,
    /// The weight among the pools of the name.
    pub weight: u16,
    pub flatten: bool,
    pub regions: Vec<Region>,
    /// The pool's own `weights`, in the order of `regions`.
    pub declared: Option<Vec<u16>>,
    /// The weights of `set-weight --pool`, in the order of `regions`.
    pub split: Option<Vec<u16>>,
}

/// The part of a pool that is in one region.
pub(super) struct Region {
    pub index: usize,
    /// The weight in effect, or 0 if the policy prefers other regions.
    pub weight: u16,
    pub endpoints: Vec<Endpoint>,
}

pub(super) struct Endpoint {
    pub id: usize,
    pub weight: u16,
    pub target: Target,
}

pub(super) enum Target {
    /// A server with an IPv4 address. In the traffic file, its IPv6 address is a second endpoint of the same weight.
    Address {
        has_ipv6: bool,
    },
    /// An external host name, with this many addresses of each family.
    Host {
        ipv4: u8,
        ipv6: u8,
    },
    Name(Name),
}

impl Service {
    pub(super) fn generate(seed: u64) -> Self {
        let mut random = Random::new(seed);
        let mut region_weights = [DEFAULT_WEIGHT; REGIONS];
        if one_in(&mut random, 2) {
            region_weights.fill_with(|| positive_weight(&mut random));
        }
        if one_in(&mut random, 3) {
            region_weights[REGIONS - 1] = 0;
        }

        let has_ecs = one_in(&mut random, 4);
        let first_network = random.below(1 << 22) as u32;
        let has_ipv6_everywhere = one_in(&mut random, 4);
        let mut generator = Generator { random, region_weights, has_ipv6_everywhere, ids: 0 };
        let name = generator.name(0);
        Self { region_weights, name, ids: generator.ids, has_ecs, first_network }
    }
}

impl Name {
    pub(super) fn endpoints(&self) -> impl Iterator<Item = &Endpoint> {
        self.pools.iter().flat_map(|pool| &pool.regions).flat_map(|region| &region.endpoints)
    }

    /// Returns this name and all names that are nested in it.
    pub(super) fn with_nested(&self) -> Vec<&Self> {
        let mut names = vec![self];
        for endpoint in self.endpoints() {
            if let Target::Name(nested) = &endpoint.target {
                names.extend(nested.with_nested());
            }
        }
        names
    }

    /// Returns whether answers have addresses instead of a CNAME, by the rule in `docs/host-names.md`.
    pub(super) fn answers_with_addresses(&self) -> bool {
        self.is_apex
            || self.pools.iter().any(|pool| pool.flatten)
            || self.endpoints().any(|endpoint| matches!(endpoint.target, Target::Address { .. }))
    }

    /// Returns whether every server with a share has IPv6.
    pub(super) fn has_ipv6_throughout(&self) -> bool {
        let pools = self.pools.iter().filter(|pool| pool.weight > 0);
        let regions = pools.flat_map(|pool| &pool.regions).filter(|region| region.weight > 0);
        let endpoints = regions.flat_map(|region| &region.endpoints);
        endpoints.filter(|endpoint| endpoint.weight > 0).all(Endpoint::has_ipv6_throughout)
    }

    pub(super) fn has_any_ipv6(&self) -> bool {
        self.endpoints().any(Endpoint::has_any_ipv6)
    }
}

impl Endpoint {
    pub(super) fn has_ipv6_throughout(&self) -> bool {
        match &self.target {
            Target::Name(name) => name.has_ipv6_throughout(),
            Target::Address { .. } | Target::Host { .. } => self.has_any_ipv6(),
        }
    }

    pub(super) fn has_any_ipv6(&self) -> bool {
        match &self.target {
            Target::Address { has_ipv6 } => *has_ipv6,
            Target::Host { ipv6, .. } => *ipv6 > 0,
            Target::Name(name) => name.has_any_ipv6(),
        }
    }
}

impl Policy {
    fn prefers(self, region: usize) -> bool {
        match self.ranking {
            Some(Ranking::Failover { backup } | Ranking::Geo { backup }) => region != backup,
            None => true,
        }
    }
}

/// The kinds of endpoints in the pools of one name.
#[derive(Clone, Copy)]
enum Targets {
    Addresses,
    Aliases,
    Mixed,
}

/// The servers of a region that have IPv6.
#[derive(Clone, Copy)]
enum Ipv6 {
    Everywhere,
    Partly,
    Nowhere,
}

/// The properties of a name that apply to all its pools.
#[derive(Clone, Copy)]
struct Shape {
    depth: usize,
    policy: Policy,
    targets: Targets,
}

struct Generator {
    random: Random,
    region_weights: [u16; REGIONS],
    has_ipv6_everywhere: bool,
    ids: usize,
}

impl Generator {
    fn next_id(&mut self) -> usize {
        self.ids += 1;
        self.ids - 1
    }

    fn one_in(&mut self, odds: usize) -> bool {
        one_in(&mut self.random, odds)
    }

    fn name(&mut self, depth: usize) -> Name {
        use Targets::{Addresses, Aliases, Mixed};

        let id = self.next_id();
        let is_apex = depth == 0 && self.one_in(8);
        let policy = self.policy(depth);
        let targets = pick(&mut self.random, &[Addresses, Addresses, Aliases, Aliases, Mixed]);
        let shape = Shape { depth, policy, targets };

        let count = pick(&mut self.random, &[1, 1, 1, 1, 1, 2, 2, 3]);
        let pools = self.weights(count).into_iter().map(|weight| self.pool(shape, weight));
        Name { id, is_apex, policy, pools: pools.collect() }
    }

    fn policy(&mut self, depth: usize) -> Policy {
        let mut policy = Policy::default();
        let backup = self.random.below(REGIONS);
        if self.one_in(4) {
            policy.ranking = Some(Ranking::Failover { backup });
        }
        policy.selection =
            pick(&mut self.random, &[None, Some(Selection::Weighted), Some(Selection::Sticky)]);

        // Only the outermost name gets a policy with an exception, which then covers its nested names too.
        if depth == 0 {
            match self.random.below(25) {
                0 => policy.selection = Some(Selection::All),
                1 => policy.ranking = Some(Ranking::Geo { backup }),
                2 => policy.has_separate_families = true,
                _ => {}
            }
        }

        if policy.selection != Some(Selection::Sticky) && self.one_in(3) {
            policy.max_answers = Some(pick(&mut self.random, &[1, 2, 3, 5]));
        }
        policy
    }

    fn pool(&mut self, shape: Shape, weight: u16) -> Pool {
        let id = self.next_id();
        let flatten = matches!(shape.targets, Targets::Aliases) && self.one_in(4);
        let indexes = self.region_indexes(shape);
        let declared = self.one_in(3).then(|| self.pool_weights(shape.policy, &indexes));
        let is_split = indexes.len() > 1 && self.one_in(3);
        let split = is_split.then(|| self.pool_weights(shape.policy, &indexes));

        let mut regions = Vec::new();
        for (position, index) in indexes.into_iter().enumerate() {
            let weight = match split.as_ref().or(declared.as_ref()) {
                _ if !shape.policy.prefers(index) => 0,
                Some(weights) => weights[position],
                None => self.region_weights[index],
            };
            regions.push(Region { index, weight, endpoints: self.endpoints(shape) });
        }
        Pool { id, weight, flatten, regions, declared, split }
    }

    /// Draws the regions of a pool. The policy prefers at least one of them that is no standby.
    fn region_indexes(&mut self, shape: Shape) -> Vec<usize> {
        loop {
            let first = self.random.below(REGIONS);
            let count = 1 + self.random.below(4 - shape.depth);
            let indexes = Vec::from_iter((first..first + count).map(|index| index % REGIONS));
            let mut preferred = indexes.iter().filter(|index| shape.policy.prefers(**index));
            if preferred.any(|index| self.region_weights[*index] > 0) {
                return indexes;
            }
        }
    }

    /// Draws the `weights` or the split of a pool. At least one region that the policy prefers gets a share.
    fn pool_weights(&mut self, policy: Policy, indexes: &[usize]) -> Vec<u16> {
        loop {
            let mut weights = self.weights(indexes.len());
            let mut has_share = false;
            for (weight, &index) in weights.iter_mut().zip(indexes) {
                // A region whose own weight is 0 is a standby in every pool.
                if self.region_weights[index] == 0 {
                    *weight = 0;
                }
                has_share |= *weight > 0 && policy.prefers(index);
            }
            if has_share {
                return weights;
            }
        }
    }

    /// Draws `count` weights, of which at least one is above 0.
    fn weights(&mut self, count: usize) -> Vec<u16> {
        let mut weights = vec![DEFAULT_WEIGHT; count];
        if self.one_in(4) {
            return weights;
        }
        let never_zero = self.random.below(count);
        for (position, weight) in weights.iter_mut().enumerate() {
            let is_zero = position != never_zero && self.one_in(5);
            *weight = if is_zero { 0 } else { positive_weight(&mut self.random) };
        }
        weights
    }

    fn endpoints(&mut self, shape: Shape) -> Vec<Endpoint> {
        let count = match shape.targets {
            // 10 addresses do not fit in one answer.
            Targets::Addresses if shape.depth == 0 => pick(&mut self.random, &[1, 2, 2, 3, 4, 10]),
            Targets::Addresses | Targets::Mixed => pick(&mut self.random, &[1, 2, 3]),
            Targets::Aliases => pick(&mut self.random, &[1, 1, 2]),
        };
        let ipv6 = match self.random.below(12) {
            _ if self.has_ipv6_everywhere => Ipv6::Everywhere,
            0 => Ipv6::Partly,
            1..=3 => Ipv6::Nowhere,
            _ => Ipv6::Everywhere,
        };

        let mut endpoints = Vec::new();
        for weight in self.weights(count) {
            let id = self.next_id();
            endpoints.push(Endpoint { id, weight, target: self.target(shape, ipv6) });
        }
        endpoints
    }

    fn target(&mut self, shape: Shape, ipv6: Ipv6) -> Target {
        let has_ipv6 = match ipv6 {
            Ipv6::Everywhere => true,
            Ipv6::Partly => self.one_in(2),
            Ipv6::Nowhere => false,
        };
        let is_address = match shape.targets {
            Targets::Addresses => true,
            Targets::Aliases => false,
            Targets::Mixed => self.one_in(2),
        };
        if is_address {
            return Target::Address { has_ipv6 };
        }
        if shape.depth < DEPTH_MAX && self.one_in(3 + 5 * shape.depth) {
            return Target::Name(self.name(shape.depth + 1));
        }

        let ipv4 = pick(&mut self.random, &[1, 2, 3]);
        let ipv6 = if has_ipv6 { pick(&mut self.random, &[1, 2]) } else { 0 };
        Target::Host { ipv4, ipv6 }
    }
}

fn positive_weight(random: &mut Random) -> u16 {
    if one_in(random, 3) {
        return 1 + random.below(1_000) as u16;
    }
    pick(random, &[1, 5, 10, 30, 50, 70, 99, DEFAULT_WEIGHT, DEFAULT_WEIGHT, 200])
}
