//! Generates the text of the traffic file. Names with identical settings share their pool, policy and monitor.

use super::notes::Comments;
use super::text::{Ids, comment, key, list, quoted, scaled};
use super::{OutputFile, filters, monitors};
use crate::draft::{AllDown, Endpoint, Filter, Monitor, Steered};
use crate::{Draft, cloud};
use gslb_model::limits::{TTL_MIN, WEIGHT_MAX};
use gslb_model::{DnsName, Target};
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::fmt::Write as _;

/// The comment written above each section of the traffic file, in section order.
const SECTION_COMMENTS: [&str; 5] = [
    "Regions are the unit of drains, weights and drills: gslbctl drain REGION --for 1h. `location` is for \
     proximity and latency.",
    "Monitors define how the nodes check endpoints. An endpoint is down after `fall` failures (3), up after `rise` \
     successes (2).",
    "A pool has the endpoints of a service. A region is up while one of its endpoints passes its monitor.",
    "A policy ranks the regions for each client, filter by filter. The best regions that are up share the clients \
     by weight.",
    "Steered names are answered from a pool, by its policy or else by weight. Try: gslbctl explain NAME --client DE",
];

/// Maps each object to the steered names that depend on it. The key is the object's path as it appears in validation
/// errors, such as `pools[web]`.
pub(super) type Users = HashMap<String, Vec<DnsName>>;

pub(super) struct TrafficText {
    pub(super) text: String,
    pub(super) users: Users,
}

/// All TOML tables of one kind, such as all pools.
#[derive(Default)]
struct Section {
    text: String,
    ids: Ids,
    by_content: HashMap<String, String>,
}

impl Section {
    /// Returns the identifier of the table with this content, and whether the table is new and must still be written.
    fn id_of(&mut self, content: &str, name: &str) -> (String, bool) {
        if let Some(id) = self.by_content.get(content) {
            return (id.clone(), false);
        }
        let id = self.ids.new_id(name, "unnamed");
        self.by_content.insert(content.to_owned(), id.clone());
        (id, true)
    }

    fn add(&mut self, kind: &str, name: &str, body: &str) -> String {
        let (id, is_new) = self.id_of(body, name);
        if is_new {
            let _ = writeln!(self.text, "[[{kind}]]\nid = \"{id}\"\n{body}");
        }
        id
    }
}

/// Everything that determines the text of a policy: the identities of its client lists, its filters, the regions of the
/// pool and the other settings. The identities come first, so that long lists are never compared item by item.
type PolicyKey<'d> = (Vec<usize>, &'d [Filter], BTreeSet<&'d str>, String);

#[derive(Default)]
struct Writer<'d> {
    monitors: Section,
    pools: Section,
    policies: Section,
    /// The policy of each name written so far. Names that share their rules do not format the rules again.
    policy_ids: HashMap<PolicyKey<'d>, Option<String>>,
    /// Identifiers of regions and endpoints. They share one namespace, because commands accept either.
    targets: Ids,
    users: Users,
}

impl TrafficText {
    pub(super) fn new(draft: &Draft, heading: &str, zones: &BTreeMap<DnsName, OutputFile>) -> Self {
        let mut writer = Writer::default();
        draft.sites.keys().for_each(|id| drop(writer.targets.new_id(id, "")));
        let comments = Comments::new(draft);
        let mut text = String::new();
        comment(heading, &mut text);
        comments.write_top(&mut text);
        for (apex, file) in zones {
            let (name, file) = (without_final_dot(apex), quoted(&file.path));
            let _ = write!(text, "\n[[zones]]\nname = {}\nfile = {file}\n", quoted(&name));
        }
        text.push('\n');
        let mut names = String::new();
        for steered in draft.names.values() {
            if steered.origin.file.is_some() {
                comment(&format!("From {}", steered.origin), &mut names);
            }
            comments.write_for(&steered.origin, &mut names);
            writer.name(steered, &mut names);
        }
        let Writer { monitors, pools, policies, users, .. } = writer;
        let sections = [regions(draft), monitors.text, pools.text, policies.text, names];
        for (about, section) in
            SECTION_COMMENTS.iter().zip(sections).filter(|(_, content)| !content.is_empty())
        {
            comment(about, &mut text);
            text.push('\n');
            text.push_str(&section);
        }
        text.truncate(text.trim_end().len() + 1);
        Self { text, users }
    }
}

fn without_final_dot(name: &DnsName) -> String {
    let text = name.to_string();
    text.strip_suffix('.').filter(|text| !text.is_empty()).unwrap_or(&text).to_owned()
}

fn regions(draft: &Draft) -> String {
    let mut out = String::new();
    for (id, site) in &draft.sites {
        let _ = writeln!(out, "[[regions]]\nid = \"{id}\"");
        if let Some(point) = site.location {
            let _ =
                write!(out, "location = {{ lat = {:?}, lon = {:?} }}", point.lat(), point.lon());
            let _ = match cloud::all().iter().find(|known| known.location == point) {
                Some(known) => writeln!(out, " # {}, {}", known.city, known.country),
                None => writeln!(out),
            };
        }
        if site.bias != 0 {
            let _ = writeln!(out, "bias = {}", site.bias);
        }
        out.push('\n');
    }
    out
}

impl<'d> Writer<'d> {
    fn name(&mut self, steered: &'d Steered, out: &mut String) {
        let name = without_final_dot(&steered.name);
        let pool_name = steered.pool_name.clone().unwrap_or(name.replace('*', "any"));
        let _ = writeln!(out, "[[names]]\nname = {}", quoted(&name));
        let pools = self.pools_of(steered, &pool_name, out);
        let mut uses = Vec::from_iter(pools.iter().map(|pool| format!("pools[{pool}]")));
        uses.push(format!("names[{}]", steered.name));
        let mut settings = String::new();
        if let Some(max_answers) = steered.max_answers {
            let _ = writeln!(settings, "max_answers = {max_answers}");
        }
        if steered.families_together {
            settings.push_str("families = \"together\"\n");
        } else if steered.needs_separate_families() {
            settings.push_str("families = \"separate\"\n");
        }
        let _ = match &steered.all_down {
            AllDown::All => Ok(()),
            AllDown::LastGood => writeln!(settings, "all_down = \"last_good\""),
            AllDown::Nodata => writeln!(settings, "all_down = \"nodata\""),
            AllDown::Servfail => writeln!(settings, "all_down = \"servfail\""),
            AllDown::Fallback(endpoints) => {
                let id = self.pool(
                    &format!("{pool_name}-fallback"),
                    endpoints,
                    &[],
                    &fallback_weights(endpoints),
                );
                uses.push(format!("pools[{id}]"));
                writeln!(settings, "all_down = \"fallback\"\nfallback_pool = \"{id}\"")
            }
        };
        if let Some(policy) = self.policy(steered, &settings) {
            let _ = writeln!(out, "policy = \"{policy}\"");
            uses.push(format!("policies[{policy}]"));
        }
        let _ = writeln!(out, "ttl = {}", steered.ttl);
        if let Some(ttl_min) = steered.ttl_min {
            let _ = writeln!(out, "ttl_min = {}", ttl_min.min(steered.ttl).max(TTL_MIN));
        }
        for (type_name, by_region) in &steered.records {
            let _ = writeln!(out, "[names.records.{}]", quoted(type_name));
            for (region, data) in by_region.iter().filter(|(region, _)| !region.is_empty()) {
                let _ = writeln!(out, "{} = {}", key(region), list(data));
            }
        }
        out.push('\n');
        uses.into_iter()
            .for_each(|path| self.users.entry(path).or_default().push(steered.name.clone()));
    }

    /// Adds the pools of a name, writes the field that refers to them, and returns their IDs.
    fn pools_of(&mut self, steered: &Steered, name: &str, out: &mut String) -> Vec<String> {
        let mut add = |name: &str, part: &Steered| {
            self.pool(name, &part.endpoints, &part.disabled, &pool_settings(part, steered.flatten))
        };
        if !steered.pools.is_empty() {
            let mut weights = BTreeMap::new();
            for (at, pool) in steered.pools.iter().enumerate() {
                let own =
                    |all: &[Endpoint]| all.iter().filter(|it| it.pool == at).cloned().collect();
                let (endpoints, disabled) = (own(&steered.endpoints), own(&steered.disabled));
                let part = Steered { endpoints, disabled, ..pool.steered.clone() };
                *weights.entry(add(&format!("{name}-{}", pool.label), &part)).or_insert(0) +=
                    pool.weight;
            }
            let largest = weights.values().copied().max().unwrap_or(0);
            out.push_str("pools = [\n");
            for (pool, weight) in &weights {
                let weight = scaled(*weight, largest, WEIGHT_MAX);
                let _ = writeln!(out, "    {{ pool = \"{pool}\", weight = {weight} }},");
            }
            out.push_str("]\n");
            return weights.into_keys().collect();
        }
        let Some(view) = &steered.internal_view else {
            let pool = add(name, steered);
            let _ = writeln!(out, "pool = \"{pool}\"");
            return vec![pool];
        };
        let mut public = steered.clone();
        public.endpoints.retain(|it| !view.private.contains(&it.target));
        public.disabled.retain(|it| !it.is_private());
        let internal = add(&format!("{name}-internal"), steered);
        let public = (!public.endpoints.is_empty()).then(|| add(name, &public));
        out.push_str("pools = [\n");
        let pools = Vec::from_iter([internal].into_iter().chain(public));
        for (pool, sources) in pools.iter().zip([&view.sources, &view.exceptions]) {
            if !sources.is_empty() {
                let sources = list(sources.iter().map(ToString::to_string));
                let _ = writeln!(out, "    {{ pool = \"{pool}\", sources = {sources} }},");
            }
        }
        if let Some(public) = pools.get(1) {
            let _ = writeln!(out, "    {{ pool = \"{public}\" }},");
        }
        out.push_str("]\n");
        pools
    }

    fn policy(&mut self, steered: &'d Steered, settings: &str) -> Option<String> {
        let lists = steered.filters.iter().flat_map(Filter::list_identities).collect();
        let key = (lists, steered.filters.as_slice(), steered.regions(), settings.to_owned());
        if let Some(id) = self.policy_ids.get(&key) {
            return id.clone();
        }
        let id = self.add_policy(steered, settings);
        self.policy_ids.insert(key, id.clone());
        id
    }

    fn add_policy(&mut self, steered: &Steered, settings: &str) -> Option<String> {
        let regions = steered.regions();
        let written =
            |filter| Some((Filter::kind(filter), filters::format_filter(filter, &regions)?));
        let (kinds, mut filters): (Vec<_>, Vec<_>) =
            steered.filters.iter().filter_map(written).unzip();
        // Add an explicit `weighted` filter if the last filter has a geo rule with several equally ranked regions.
        // Otherwise `apply` warns that the list of regions may have been meant as an order of preference.
        let has_ties = |filter: &Filter| matches!(filter, Filter::Geo(rules) if rules.iter().any(|rule| rule.regions.len() > 1 && !rule.is_order));
        if steered.filters.last().is_some_and(has_ties) {
            filters.extend(filters::format_filter(&Filter::Weighted, &regions));
        }
        let body = match filters.as_slice() {
            [] if settings.is_empty() => return None,
            [] => settings.to_owned(),
            [one] if !one.contains('\n') => format!("filters = [{one}]\n{settings}"),
            all => format!("filters = [\n    {},\n]\n{settings}", all.join(",\n    ")),
        };
        let default_name =
            || if kinds.is_empty() { "weighted".to_owned() } else { kinds.join("-") };
        let name = steered.policy_name.clone().unwrap_or_else(default_name);
        Some(self.policies.add("policies", &name, &body))
    }

    fn monitor(&mut self, monitor: &Monitor) -> String {
        let mut parts: Vec<String> =
            monitor.children.iter().map(|part| self.monitor(part)).collect();
        parts.sort();
        parts.dedup();
        let name = monitor.name.as_deref().unwrap_or(monitor.kind);
        self.monitors.add("monitors", name, &monitors::body(monitor, &parts))
    }

    /// Formats the `monitor` field of an endpoint. The text is empty if the endpoint uses the monitor of its pool.
    fn monitor_field(&mut self, endpoint: &Endpoint, of_pool: Option<&Monitor>) -> String {
        match endpoint.monitor.as_ref() {
            own if own == of_pool => String::new(),
            Some(own) => format!(", monitor = \"{}\"", self.monitor(own)),
            None => ", monitor = false".to_owned(),
        }
    }

    fn pool(
        &mut self,
        name: &str,
        endpoints: &[Endpoint],
        disabled: &[Endpoint],
        settings: &str,
    ) -> String {
        let mut head = String::new();
        let common = monitors::most_common(endpoints);
        if let Some(monitor) = common {
            let _ = writeln!(head, "monitor = \"{}\"", self.monitor(monitor));
        }
        head.push_str(settings);
        let largest = endpoints.iter().filter_map(|endpoint| endpoint.weight).max().unwrap_or(0);
        let mut seen = BTreeSet::new();
        let rows = endpoints.iter().chain(disabled).enumerate().map(|(at, endpoint)| {
            let switch = if at < endpoints.len() { "" } else { ", enabled = false" };
            (
                endpoint,
                endpoint_fields(endpoint, largest) + &self.monitor_field(endpoint, common) + switch,
            )
        });
        let rows: Vec<_> = rows.filter(|(_, fields)| seen.insert(fields.clone())).collect();
        let content = seen.into_iter().fold(head.clone(), |all, row| all + "\n" + &row);
        let (id, is_new) = self.pools.id_of(&content, name);
        if is_new {
            let out = &mut self.pools.text;
            let _ = writeln!(out, "[[pools]]\nid = \"{id}\"\n{head}endpoints = [");
            for (endpoint, fields) in rows {
                let endpoint_id = self.targets.new_id(&format!("{id}-{}", endpoint.region), "");
                let _ = writeln!(out, "    {{ id = \"{endpoint_id}\", {fields} }},");
            }
            out.push_str("]\n\n");
        }
        id
    }
}

fn pool_settings(steered: &Steered, flatten: bool) -> String {
    let mut text = String::new();
    if let Some(largest) = steered.weights.values().max().copied() {
        let weight =
            |region| (region, steered.weights.get(region).copied().unwrap_or(largest.max(1)));
        text = format_weights(steered.regions().into_iter().map(weight), largest);
    }
    if let Some(min_healthy) = &steered.min_healthy {
        let _ = writeln!(text, "min_healthy = {}", quoted(min_healthy));
    }
    if flatten && steered.endpoints.iter().all(Endpoint::is_alias) {
        text.push_str("flatten = true\n");
    }
    if steered.partial_weight {
        text.push_str("partial_weight = true\n");
    }
    if (!steered.fallback().is_empty() && steered.regions().len() > 1)
        || monitors::has_unchecked_last_resort(&steered.endpoints)
    {
        text.push_str(
            "brake = \"off\" # or the fallback would wait for an operator after some failures\n",
        );
    } else if steered.is_brake_off {
        text.push_str("brake = \"off\" # as in the source\n");
    }
    text
}

/// Formats the `weights` of a fallback pool, in which each region has the sum of the weights of its endpoints.
fn fallback_weights(endpoints: &[Endpoint]) -> String {
    let mut sums: BTreeMap<(&str, u16), u64> = BTreeMap::new();
    for endpoint in endpoints {
        *sums.entry((&endpoint.region, endpoint.rtype())).or_default() +=
            endpoint.weight.unwrap_or(1);
    }
    // The IPv4 endpoints of a region determine its weight.
    let weights: BTreeMap<&str, u64> =
        sums.into_iter().rev().map(|((region, _), sum)| (region, sum)).collect();
    let largest = weights.values().copied().max().unwrap_or(0);
    if weights.values().all(|weight| *weight == largest) {
        return String::new();
    }
    format_weights(weights.into_iter(), largest)
}

fn format_weights<'r>(weights: impl Iterator<Item = (&'r str, u64)>, largest: u64) -> String {
    let pair =
        |(region, weight)| format!("{} = {}", key(region), scaled(weight, largest, WEIGHT_MAX));
    format!("weights = {{ {} }}\n", weights.map(pair).collect::<Vec<_>>().join(", "))
}

fn endpoint_fields(endpoint: &Endpoint, largest: u64) -> String {
    let mut text = format!("region = \"{}\", ", endpoint.region);
    if let Some(site) = endpoint.site.as_ref().filter(|site| **site != endpoint.region) {
        let _ = write!(text, "site = \"{site}\", ");
    }
    let _ = match &endpoint.target {
        Target::Address(address) => write!(text, "address = \"{address}\""),
        Target::Alias(name) => write!(text, "alias = {}", quoted(&without_final_dot(name))),
    };
    if let Some(weight) = endpoint.weight {
        let _ = write!(text, ", weight = {}", scaled(weight, largest, WEIGHT_MAX));
    }
    if let Some(probe) = endpoint.probe.as_ref().filter(|_| endpoint.monitor.is_some()) {
        let _ = write!(text, ", probe = {}", quoted(&probe.to_string()));
    }
    text
}
