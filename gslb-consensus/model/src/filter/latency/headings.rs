//! The column headings that an RTT table can have. Case, spaces and punctuation do not matter.

const REGION: [&str; 4] = ["region", "datacenter", "datacentre", "site"];
const RTT: [&str; 7] = ["ms", "latency", "latencyms", "rtt", "rttms", "milliseconds", "roundtrip"];

/// Further headings of the region column. They could also be region IDs, so the data must confirm them.
const LIKELY_REGION: [&str; 13] = [
    "region",
    "datacenter",
    "datacentre",
    "site",
    "dc",
    "pop",
    "destination",
    "dest",
    "dst",
    "target",
    "to",
    "server",
    "endpoint",
];

/// Words in the heading of an RTT column. An earlier word is preferred if a table has several such columns.
const RTT_WORDS: [&str; 12] = [
    "median",
    "p50",
    "avg",
    "average",
    "mean",
    "rtt",
    "latency",
    "ping",
    "roundtrip",
    "trip",
    "ms",
    "milliseconds",
];

/// Words that mark a column as something other than an RTT in ms.
const NOT_RTT_WORDS: [&str; 14] = [
    "s",
    "sec",
    "secs",
    "seconds",
    "us",
    "µs",
    "μs",
    "usec",
    "microseconds",
    "ns",
    "jitter",
    "loss",
    "samples",
    "count",
];

/// Words in the heading of an extreme RTT, which is used only if the table has no other RTT.
const EXTREME_WORDS: [&str; 7] = ["min", "minimum", "max", "maximum", "p90", "p95", "p99"];

/// Words in the heading of the clients column, from the most to the least specific kind of clients.
const CLIENT_WORDS: [&str; 17] = [
    "prefix",
    "cidr",
    "subnet",
    "ip",
    "network",
    "asn",
    "as",
    "subdivision",
    "iso",
    "country",
    "cc",
    "continent",
    "clients",
    "client",
    "source",
    "from",
    "location",
];

/// Words in the label of a total, as English and German spreadsheets write it.
const TOTAL_WORDS: &str = "total totals subtotal sum average avg mean median overall summe gesamt ergebnis \
     gesamtergebnis mittelwert durchschnitt";

const ROW_NUMBER: [&str; 8] = ["", "id", "no", "nr", "row", "index", "rank", "unnamed0"];
const REMARK: [&str; 8] =
    ["note", "notes", "comment", "comments", "remark", "remarks", "description", "name"];

pub(super) struct Heading {
    /// The words in lower case.
    words: Vec<String>,
    /// The words without separators.
    joined: String,
}

impl Heading {
    pub(super) fn new(cell: &str) -> Self {
        let words = cell.split(|c: char| !c.is_alphanumeric()).filter(|word| !word.is_empty());
        let words: Vec<String> = words.map(str::to_lowercase).collect();
        Self { joined: words.concat(), words }
    }

    fn is_one_of(&self, known: &[&str]) -> bool {
        known.contains(&self.joined.as_str())
    }

    /// Returns the position of the first of `known` that is a word of the heading.
    fn first_word_of(&self, known: &[&str]) -> Option<usize> {
        known.iter().position(|known| self.words.iter().any(|word| word == known))
    }

    pub(super) fn is_region(&self) -> bool {
        self.is_one_of(&REGION)
    }

    pub(super) fn is_rtt(&self) -> bool {
        self.is_one_of(&RTT)
    }

    /// Returns whether the heading is like `Destination` or `AWS region`, but not like `Source region`.
    pub(super) fn is_likely_region(&self) -> bool {
        (self.is_region() || self.first_word_of(&LIKELY_REGION).is_some())
            && self.clients_rank().is_none()
            && self.rtt_rank().is_none()
    }

    /// Returns how well the column is suited as the RTT (lower is better), or `None` if it holds no RTT in ms.
    pub(super) fn rtt_rank(&self) -> Option<(bool, usize)> {
        let rank = self.first_word_of(&RTT_WORDS)?;
        self.first_word_of(&NOT_RTT_WORDS).is_none().then_some((self.is_extreme(), rank))
    }

    /// Returns how specific the column's clients are (lower is more specific), or `None` if it holds no clients.
    pub(super) fn clients_rank(&self) -> Option<usize> {
        self.first_word_of(&CLIENT_WORDS)
    }

    pub(super) fn is_extreme(&self) -> bool {
        self.first_word_of(&EXTREME_WORDS).is_some()
    }

    pub(super) fn is_total(&self) -> bool {
        TOTAL_WORDS.split(' ').any(|total| self.words.iter().any(|word| word == total))
    }

    pub(super) fn is_asn(&self) -> bool {
        self.is_one_of(&["asn", "asnumber", "clientasn"])
    }

    pub(super) fn is_row_number(&self) -> bool {
        self.is_one_of(&ROW_NUMBER)
    }

    pub(super) fn is_remark(&self) -> bool {
        self.is_one_of(&REMARK)
    }
}
