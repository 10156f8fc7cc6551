//! The rows: each recipe, and the facts about its servers.

use crate::recipe;
use crate::world::World;
use gslb_tests::tree;

pub(crate) struct Row {
    /// The label of the row's zone, and the prefix of its IDs.
    pub(crate) id: &'static str,
    /// The name of the page in `docs/recipes`.
    pub(crate) page: &'static str,
    /// The number of TOML blocks at the end of the page that are for other software than the row's servers.
    pub(crate) unused_blocks: usize,
    pub(crate) variant: Variant,
    pub(crate) service: Service,
    /// The endpoints that each client should get, by their IDs on the page. `>` separates the choices, best first, and
    /// `=` joins endpoints that share the clients.
    pub(crate) clients: &'static [(Client, &'static str)],
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Variant {
    AsPrinted,
    /// Only the node of a server's own site can reach that server.
    PrivateChecks,
    /// A team applies the monitors, pools, policies and names as an app.
    App,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Service {
    Stateless,
    /// Each client keeps the server that it got first.
    Sticky,
    /// One server accepts writes, and people promote the next one. All servers pass their check.
    OneWriter,
    /// The servers elect the one that accepts writes, and only that one passes its check.
    ElectedLeader,
    /// A Patroni leader and its replicas, which all answer queries. They pass a check of [`READ_PATH`].
    Readers,
}

/// The path at which both a Patroni leader and its replicas report that they take readers.
pub(crate) const READ_PATH: &str = "/read-only";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Client {
    Germany,
    UnitedStates,
    Japan,
    /// A client whose resolver is in `10.0.0.0/8`.
    Office,
}

use Client::{Germany, Japan, Office, UnitedStates};

const fn row(page: &'static str, clients: &'static [(Client, &'static str)]) -> Row {
    Row {
        id: page,
        page,
        unused_blocks: 0,
        variant: Variant::AsPrinted,
        service: Service::Stateless,
        clients,
    }
}

const ACTIVE_STANDBY: Row = row("active-standby", &[(Germany, "web-fra > web-iad")]);

const ELECTED_LEADER: Row = Row {
    // The last block has the monitors for Vault.
    unused_blocks: 1,
    service: Service::ElectedLeader,
    ..row("elected-leader", &[(Germany, "db-fra > db-iad > db-sin")])
};

pub(crate) static ROWS: &[Row] = &[
    ACTIVE_STANDBY,
    row("apex-load-balancer", &[(Germany, "lb-fra > lb-iad")]),
    row("blue-green", &[(Germany, "blue-fra > blue-iad > green-fra > green-iad")]),
    row("canary", &[(Germany, "stable-fra = canary-fra > stable-iad")]),
    row(
        "data-residency",
        &[(Germany, "web-fra > web-ams"), (UnitedStates, "web-iad > web-fra > web-ams")],
    ),
    Row { service: Service::OneWriter, ..row("database", &[(Germany, "db-fra > db-iad")]) },
    ELECTED_LEADER,
    row("fixed-split", &[(Germany, "web-fra = web-iad")]),
    row(
        "geo-default",
        &[
            (Germany, "web-fra > web-iad > web-sin"),
            (Japan, "web-sin > web-iad > web-fra"),
            (UnitedStates, "web-iad > web-fra = web-sin"),
        ],
    ),
    row(
        "internal-clients",
        &[(Germany, "public-fra > public-iad"), (Office, "internal-fra > internal-iad")],
    ),
    Row {
        variant: Variant::App,
        ..row("kubernetes-clusters", &[(Germany, "store-fra = store-iad")])
    },
    row(
        "latency",
        &[(Germany, "web-fra > web-iad > web-sin"), (Japan, "web-iad > web-sin > web-fra")],
    ),
    row(
        "nearest-region",
        &[(Germany, "web-fra > web-iad > web-sin"), (Japan, "web-sin > web-fra > web-iad")],
    ),
    Row {
        service: Service::Readers,
        ..row(
            "read-replicas",
            &[
                (Germany, "read-fra > read-iad > read-sin"),
                (Japan, "read-sin > read-fra > read-iad"),
            ],
        )
    },
    row("script-check", &[(Germany, "db-fra > db-iad")]),
    Row {
        service: Service::Sticky,
        ..row("sticky-sessions", &[(Germany, "web-fra = web-iad"), (Japan, "web-fra = web-iad")])
    },
    Row { id: "private-website", variant: Variant::PrivateChecks, ..ACTIVE_STANDBY },
    Row { id: "private-leader", variant: Variant::PrivateChecks, ..ELECTED_LEADER },
    Row { id: "team-website", variant: Variant::App, ..ACTIVE_STANDBY },
];

impl Row {
    pub(crate) fn zone(&self) -> String {
        format!("{}.example", self.id)
    }

    /// Returns the ID that an object of the page has in this row.
    pub(crate) fn own_id(&self, on_page: &str) -> String {
        format!("{}-{on_page}", self.id)
    }

    /// Returns whether a text contains one of the row's names or IDs.
    pub(crate) fn is_named_in(&self, text: &str) -> bool {
        text.contains(&self.zone()) || text.contains(&self.own_id(""))
    }

    /// Returns whether every node can probe the row's servers.
    pub(crate) fn is_public(&self) -> bool {
        self.variant != Variant::PrivateChecks
    }

    pub(crate) fn has_one_writer(&self) -> bool {
        matches!(self.service, Service::OneWriter | Service::ElectedLeader)
    }
}

#[test]
fn every_row_fits_its_page() {
    let world = World::new(&recipe::read_all());
    assert!(world.audiences.len() >= ROWS.len(), "each row needs a client");
}

#[test]
fn every_recipe_with_a_traffic_file_has_a_row() {
    for path in tree::files("docs/recipes", ".md") {
        let page = path.file_stem().unwrap().to_str().unwrap();
        let has_row = ROWS.iter().any(|row| row.page == page);
        assert_eq!(
            has_row,
            !recipe::sections(page).is_empty(),
            "{page} needs a row in tests/days/rows.rs"
        );
    }
}
