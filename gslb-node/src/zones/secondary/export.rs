//! Exports the last copy of a secondary zone as a zone file, with which an operator can take the zone over.

use crate::context::budget::run_low_priority;
use crate::context::{ApiError, Context, Params, Result};
use axum::Json;
use gslb_api::{ZoneExport, ZoneExportParams};
use gslb_model::zone::write;
use gslb_model::{DnsName, Zone};
use gslb_state::State;
use gslb_state::secondary_zones::{Occluder, OccluderKind};
use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::sync::Arc;

/// Handles the operation `ExportZone`.
pub(crate) async fn export_zone(
    context: Arc<Context>,
    Params(params): Params<ZoneExportParams>,
) -> Result<Json<ZoneExport>> {
    let apex = params.zone.trim().parse::<DnsName>();
    let apex =
        apex.map_err(|error| ApiError::bad_request(format!("`zone`: {}: {error}", params.zone)))?;
    let (state, read) = context.read(params.consistency).await?;
    let Some(known) = state.secondary_zones.get(&apex).cloned() else {
        return Err(ApiError::not_found(match state.has_zone(&apex) {
            true => format!("the records of {apex} are in the traffic file: gslbctl export"),
            false => format!("there is no zone {apex}: see gslbctl zone list"),
        }));
    };
    let Some(zone) = known.last_copy().cloned() else {
        let reason = match known.transferred_ms {
            _ if context.cluster.is_observer() => {
                "an observer keeps no expired zones, so try a voter"
            }
            0 => "the zone has not been transferred yet",
            _ => {
                "the zone expired before all nodes ran version 0.4. An earlier backup may contain it"
            }
        };
        return Err(ApiError::not_found(format!("there is no copy of {apex}: {reason}")));
    };
    let (revision, serial) = (state.revision(), zone.serial());
    let work = move || zone_file(&state, &zone);
    let (text, replaced) = run_low_priority("cannot export the zone", work).await?;
    let (zone, is_expired) = (apex.to_string(), known.zone.is_none());
    Ok(Json(ZoneExport { revision, read, zone, serial, is_expired, text, replaced }))
}

/// Returns the zone file, and the lines of the records that steered names replace. The records that a traffic file must
/// not contain become comments.
fn zone_file(state: &State, zone: &Arc<Zone>) -> (String, String) {
    let serial = zone.serial();
    let mut text = format!("; Zone {}, transferred with serial {serial}\n", zone.name);
    if let Some(served) = state.serials.get(&zone.name).filter(|served| **served != serial) {
        let _ = writeln!(text, "; The nodes have served it with serial {served}.");
    }
    let (all_hidden, served) = (state.hidden_names(zone), state.under_steered_names(zone));
    let mut occluders: BTreeMap<&[u8], &Occluder> = BTreeMap::new();
    for hidden in &all_hidden {
        for name in hidden.steered.iter().chain(&hidden.others) {
            let _ = writeln!(text, "; {name} is hidden by {}", hidden.by);
            occluders.insert(name.wire(), &hidden.by);
        }
    }
    for record in served.records.iter() {
        if occluders.get(record.owner).is_some_and(|by| by.kind == OccluderKind::Dname) {
            text.push_str("; below a DNAME record: ");
        }
        write::line(record, &mut text);
    }
    let mut replaced = String::new();
    zone.records.missing_in(&served.records).for_each(|record| write::line(record, &mut replaced));
    for line in replaced.lines() {
        let _ = writeln!(text, "; replaced by a steered name: {line}");
    }
    (text, replaced)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::zones::secondary::harm_tests::{serving, zone};
    use gslb_model::zone::read::read;

    #[test]
    fn file_omits_only_the_records_that_a_traffic_file_refuses() {
        let kept = "lb MX 10 Mail.example.\nt TXT \"a\\010; b\"\nd DNAME b.example.\ns NS ns.invalid.\nx.s TXT x";
        let copy = zone("a.example.", &format!("{kept}\nlb A 192.0.2.7\nx.d TXT x"));
        let (text, replaced) = zone_file(&serving(std::slice::from_ref(&copy)), &copy);
        assert_eq!(read(&copy.name, &text).unwrap(), *zone("a.example.", kept));
        assert_eq!(replaced, "lb.a.example. 60 IN A 192.0.2.7\n");
        for comment in [
            "; x.s.a.example. is hidden by the delegation of s.a.example.\n",
            "; below a DNAME record: x.d.a.example. 60 IN TXT \"x\"\n",
            "; replaced by a steered name: lb.a.example. 60 IN A 192.0.2.7\n",
        ] {
            assert!(text.contains(comment), "{text}");
        }
    }
}
