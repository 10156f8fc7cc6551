//! Parses HAProxy's CSV statistics (management guide, section 9.1) into proxies.

use csv::StringRecord;
use std::collections::HashMap;

use crate::probe::check::balancer::readings::Age;
use crate::probe::failure::Failure;

/// Upper bound for counters. The sum over all rows of a page then cannot overflow.
const COUNTER_MAX: u64 = 1 << 40;

/// The columns in which a backend counts an abandoned request. The choice depends on how the client has closed it.
const CLIENT_ERRORS: [&str; 2] = ["hrsp_4xx", "hrsp_other"];

/// The rows with one proxy name. A `listen` section has both a frontend and a backend.
#[derive(Default)]
pub(super) struct Proxy {
    pub(super) name: String,
    pub(super) frontend: Option<Frontend>,
    pub(super) backend: Option<Backend>,
    pub(super) servers: Vec<Server>,
    /// Number of listener rows, which `option socket-stats` adds.
    pub(super) listeners: usize,
}

pub(super) struct Frontend {
    pub(super) state: FrontendState,
    pub(super) role: Role,
    /// Open client connections, including idle ones.
    pub(super) connections: u64,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum FrontendState {
    Open,
    /// After `disable frontend`.
    Paused,
    /// After `shutdown frontend`, or in a process that a reload has replaced.
    Stopped,
    /// After `set maxconn frontend` with the value 0. Clients wait until they time out.
    Blocked,
}

/// What a frontend has done with its requests since HAProxy started.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Role {
    /// The frontend has passed requests to a backend.
    Forwards,
    /// The frontend has only answered requests itself, for example with statistics or redirects.
    Answers,
    Unused,
}

pub(super) struct Backend {
    /// Whether `unpublish backend` has made all frontends skip the backend.
    pub(super) is_unpublished: bool,
    /// Total effective weight of the servers that HAProxy currently selects from.
    pub(super) weight: u64,
    /// Whether the backend has had a session since HAProxy started.
    pub(super) was_used: bool,
    pub(super) sessions: u64,
    pub(super) queue: u64,
    pub(super) responses: u64,
    /// `None` in TCP mode.
    pub(super) errors: Option<u64>,
    /// The requests that ended with a 4xx status or without a status, except those that a rule has denied.
    pub(super) client_errors: u64,
    /// The requests that clients have closed, before or during the response.
    pub(super) client_aborts: u64,
    pub(super) response_ms: u64,
    /// The age of the process, according to this backend's timers. It is too low after an outage of the backend.
    pub(super) age: Option<Age>,
}

pub(super) struct Server {
    /// `backend/server`, as in the column `tracked`.
    pub(super) id: String,
    pub(super) state: ServerState,
    /// Whether the status column alone shows the server as up, regardless of its weight.
    pub(super) is_listed_up: bool,
    /// Whether the server may be a free slot: it is in maintenance, was never used, and the page hides its address.
    pub(super) may_be_free_slot: bool,
    pub(super) is_backup: bool,
    /// The effective weight, which `slowstart` reduces.
    pub(super) weight: u64,
    /// The weight that the configuration, a runtime command or an agent has set.
    pub(super) full_weight: u64,
    /// Whether this HAProxy process only assumes the state, because the first check has not finished.
    pub(super) is_unchecked: bool,
    /// The ID of the server whose state this server follows.
    pub(super) tracked: Option<String>,
    /// The responses that the server has sent with a 4xx status or an unknown status.
    pub(super) client_errors: u64,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum ServerState {
    /// The server gets new clients. That includes `UP 1/3`, which has failed a check but is not down yet.
    Serving,
    /// The server is out of service on purpose: `MAINT`, `DRAIN`, `NOLB` or weight 0.
    Stopped,
    Failed,
    /// A slot without an address, usually of a `server-template`.
    FreeSlot,
}

/// One line of the page.
struct Row<'p> {
    columns: &'p HashMap<&'p str, usize>,
    cells: &'p StringRecord,
}

/// Parses the page, and returns its proxies in their order on the page.
pub(super) fn parse(page: &str) -> Result<Vec<Proxy>, Failure> {
    let text = page.trim_start().trim_start_matches("# ");
    let mut reader = csv::ReaderBuilder::new().flexible(true).from_reader(text.as_bytes());
    let headers = reader.headers().cloned().unwrap_or_default();
    // Statistics modules append columns, whose names may repeat. The first column with a name takes precedence.
    let mut columns: HashMap<&str, usize> = HashMap::new();
    for (at, name) in headers.iter().enumerate() {
        columns.entry(name).or_insert(at);
    }
    if !["pxname", "svname", "status", "scur"].iter().all(|name| columns.contains_key(name)) {
        return Err("the response is not HAProxy statistics as CSV: is `path` right?".into());
    }
    let (mut proxies, mut positions) = (Vec::<Proxy>::new(), HashMap::<String, usize>::new());
    let mut cells = StringRecord::new();
    while reader.read_record(&mut cells).unwrap_or(false) {
        let row = Row { columns: &columns, cells: &cells };
        let name = row.text("pxname");
        let at = *positions.entry(name.to_owned()).or_insert(proxies.len());
        if at == proxies.len() {
            proxies.push(Proxy { name: name.to_owned(), ..Proxy::default() });
        }
        if let Some(proxy) = proxies.get_mut(at) {
            row.add_to(proxy);
        }
    }
    // The row of a backend follows the rows of its servers.
    if proxies.iter().any(|proxy| proxy.backend.is_none() && !proxy.servers.is_empty()) {
        return Err("the statistics page of HAProxy is incomplete".into());
    }
    Ok(proxies)
}

impl Row<'_> {
    /// Returns a cell, or an empty string if this version of HAProxy lacks the column.
    fn text(&self, column: &str) -> &str {
        self.columns.get(column).and_then(|at| self.cells.get(*at)).unwrap_or_default()
    }

    fn optional(&self, column: &str) -> Option<u64> {
        self.text(column).parse::<u64>().ok().map(|number| number.min(COUNTER_MAX))
    }

    fn number(&self, column: &str) -> u64 {
        self.optional(column).unwrap_or(0)
    }

    fn sum(&self, columns: &[&str]) -> u64 {
        columns.iter().map(|column| self.number(column)).sum()
    }

    /// Returns the status without its details, such as `1/3` or `(agent)`.
    fn status(&self) -> &str {
        self.text("status").split([' ', '(']).next().unwrap_or_default()
    }

    fn add_to(&self, proxy: &mut Proxy) {
        // The type takes precedence, because a server or listener may be named `BACKEND` too.
        match (self.text("type"), self.text("svname")) {
            ("0", _) | ("", "FRONTEND") => proxy.frontend = Some(self.frontend()),
            ("1", _) | ("", "BACKEND") => proxy.backend = Some(self.backend()),
            ("2" | "", name) => proxy.servers.push(self.server(format!("{}/{name}", proxy.name))),
            _ => proxy.listeners += 1,
        }
    }

    fn frontend(&self) -> Frontend {
        let state = match self.status() {
            "PAUSED" => FrontendState::Paused,
            "STOP" => FrontendState::Stopped,
            _ if self.optional("slim") == Some(0) => FrontendState::Blocked,
            // Older versions show `FULL` at `maxconn`. New clients then wait, but are not refused.
            _ => FrontendState::Open,
        };
        Frontend { state, role: self.role(), connections: self.number("scur") }
    }

    fn role(&self) -> Role {
        let Some(intercepted) = self.optional("intercepted") else {
            // A frontend in TCP mode has no HTTP counters.
            return if self.number("stot") > 0 { Role::Forwards } else { Role::Unused };
        };
        // Denied and invalid requests get a 4xx response, and requests without a backend get a 503 response. Neither
        // counts as intercepted.
        let client_errors = self.number("hrsp_4xx").saturating_sub(self.sum(&["dreq", "ereq"]));
        if self.sum(&["hrsp_1xx", "hrsp_2xx", "hrsp_3xx"]) + client_errors > intercepted {
            Role::Forwards
        } else if intercepted > 0 {
            Role::Answers
        } else {
            Role::Unused
        }
    }

    fn backend(&self) -> Backend {
        let classes = ["hrsp_1xx", "hrsp_2xx", "hrsp_3xx", "hrsp_4xx", "hrsp_5xx", "hrsp_other"];
        let age_s = self.optional("lastchg").map(|seconds| seconds + self.number("downtime"));
        Backend {
            is_unpublished: self.text("status").contains("(UNPUB)"),
            weight: self.number("weight"),
            was_used: self.number("stot") > 0,
            sessions: self.number("scur"),
            queue: self.number("qcur"),
            responses: self.sum(&classes),
            errors: self.optional("hrsp_5xx"),
            client_errors: self.sum(&CLIENT_ERRORS).saturating_sub(self.number("dreq")),
            client_aborts: self.number("cli_abrt"),
            response_ms: self.number("rtime"),
            age: age_s.map(Age::exact),
        }
    }

    fn server(&self, id: String) -> Server {
        let weight = self.optional("weight").unwrap_or(1);
        let is_listed_up = self.status() == "UP" || self.text("status") == "no check";
        // The address is only shown with `stats show-legends`.
        let lacks_address = self.text("status") == "MAINT (resolution)"
            || ["0.0.0.0:", "[::]:"].iter().any(|any| self.text("addr").starts_with(any));
        let state = match self.status() {
            _ if is_listed_up && weight > 0 => ServerState::Serving,
            _ if is_listed_up => ServerState::Stopped,
            "MAINT" if lacks_address => ServerState::FreeSlot,
            "MAINT" | "DRAIN" | "NOLB" => ServerState::Stopped,
            _ => ServerState::Failed,
        };
        // The prefix `* ` marks a check that is running.
        let is_initial = |column: &str| self.text(column).trim_start_matches("* ") == "INI";
        Server {
            id,
            state,
            is_listed_up,
            may_be_free_slot: self.text("status") == "MAINT"
                && self.text("addr").is_empty()
                && self.optional("stot") == Some(0),
            is_backup: self.number("bck") > 0,
            weight,
            full_weight: self.optional("uweight").unwrap_or(weight).max(weight),
            is_unchecked: (is_initial("check_status") || is_initial("agent_status"))
                && self.number("chkdown") == 0,
            tracked: Some(self.text("tracked")).filter(|id| !id.is_empty()).map(str::to_owned),
            client_errors: self.sum(&CLIENT_ERRORS),
        }
    }
}
