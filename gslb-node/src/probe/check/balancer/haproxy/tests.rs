//! Tests of HAProxy pages. The end-to-end tests compare the same rules with requests through a real HAProxy.

use super::super::stats::testing::{describe, load_of};
use super::super::unanswered::testing::abandoned_between;
use super::*;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

const COLUMNS: &str = "pxname,svname,status,type,qcur,scur,stot,dreq,ereq,weight,uweight,bck,chkdown,tracked,\
                       check_status,agent_status,hrsp_2xx,hrsp_4xx,hrsp_5xx,rtime,addr,intercepted,slim,\
                       hrsp_other,cli_abrt";

const STATISTICS: &str =
    "stats,FRONTEND,OPEN,scur=1,intercepted=9,hrsp_2xx=8,hrsp_4xx=3,dreq=2,ereq=1,hrsp_5xx=4";
const WEB: [&str; 2] = ["web,a,UP", "web,BACKEND,UP,stot=5,scur=2"];

/// Builds a page from rows of the form `proxy,name,status,column=value,...`.
fn page(rows: &[&str]) -> String {
    let line = |row: &&str| {
        let cells: Vec<&str> = row.split(',').collect();
        let cell = |(at, column): (usize, &str)| {
            let named = cells.iter().find_map(|cell| cell.strip_prefix(column)?.strip_prefix('='));
            if at < 3 { cells[at] } else { named.unwrap_or_default() }
        };
        COLUMNS.split(',').enumerate().map(cell).collect::<Vec<_>>().join(",") + ",\n"
    };
    format!("# {COLUMNS},\n{}", rows.iter().map(line).collect::<String>())
}

fn stats(rows: &[&str], backend: Option<&str>) -> Result<Stats, Failure> {
    parse(&page(rows), backend, &[], LegacyFigures::default(), &FailedServers::default())
}

/// Returns the verdict on the backend `web`, without the connections.
fn verdict(rows: &[&str]) -> String {
    let mut stats = stats(rows, Some("web"));
    if let Ok(stats) = &mut stats {
        stats.load.connections = None;
    }
    describe(stats)
}

fn servers(rows: &[&str]) -> String {
    verdict(&[rows, &["web,BACKEND,UP"]].concat())
}

fn behind(frontends: &[&str]) -> String {
    verdict(&[&[STATISTICS], frontends, &WEB].concat())
}

#[test]
fn every_server_status_is_serving_stopped_or_failed() {
    for status in ["UP", "UP 1/3", "no check"] {
        assert_eq!(servers(&[&format!("web,a,{status}")]), "100 1 of 1 servers up");
    }
    for status in ["DOWN", "DOWN 1/2", "DOWN (agent)", "DOWN,weight=0"] {
        assert_eq!(servers(&[&format!("web,a,{status}")]), "ServerError 0 of 1 servers up");
    }
    let stops = "MAINT;MAINT (via b/a);MAINT(via);DRAIN;DRAIN 1/3;DRAIN (agent);NOLB;NOLB 1/3;UP,weight=0;\
                 no check,weight=0";
    for status in stops.split(';') {
        let row = format!("web,a,{status}");
        assert!(servers(&[&row]).starts_with("Doubtful 1 of 1 servers out of service"), "{status}");
        assert_eq!(servers(&[&row, "web,b,UP"]), "50 1 of 2 servers up", "{status}");
    }
    assert!(verdict(&["web,a,UP", "web,BACKEND,UP (UNPUB)"]).starts_with("Doubtful"));
}

#[test]
fn share_follows_weights() {
    assert_eq!(servers(&["web,a,UP,weight=30", "web,b,DOWN,weight=10"]), "75 1 of 2 servers up");
    assert_eq!(servers(&["web,a,UP,weight=1", "web,b,DOWN,weight=256"]), "1 1 of 2 servers up");
    let slow_start = ["web,a,UP,weight=10,uweight=10", "web,b,UP,weight=2,uweight=10"];
    assert_eq!(servers(&slow_start), "60 2 of 2 servers up");
    let two_backends = ["a,a,UP,weight=100", "a,BACKEND,UP", "b,a,DOWN,weight=1", "b,BACKEND,DOWN"];
    assert_eq!(describe(stats(&two_backends, None)), "50 1 of 2 servers up, 0 connections");
}

#[test]
fn slots_listeners_and_idle_backups_are_not_servers() {
    let rows = [
        "web,sock-1,OPEN,type=3",
        "web,BACKEND,UP,type=2",
        "web,free1,MAINT (resolution)",
        "web,free2,MAINT,addr=0.0.0.0:80",
        "web,spare,DOWN,bck=1",
    ];
    assert_eq!(servers(&rows), "100 1 of 1 servers up");
    assert_eq!(servers(&rows[2..4]), "Doubtful no server has an address");
    assert_eq!(servers(&["web,a,DOWN", rows[2]]), "ServerError 0 of 1 servers up");
}

#[test]
fn backups_replace_active_servers() {
    let with_backend_weight = |weight: u8| {
        let active = ["web,a,DOWN,weight=50", "web,b,MAINT,weight=50", "web,c,DOWN,weight=50"];
        let backend = format!("web,BACKEND,UP,weight={weight}");
        let backups = ["web,x,UP,bck=1,weight=2", "web,y,UP,bck=1,weight=3", &backend];
        verdict(&[active, backups].concat())
    };
    assert_eq!(with_backend_weight(2), "33 1 of 3 servers up, backup servers in use");
    assert_eq!(with_backend_weight(5), "66 2 of 3 servers up, backup servers in use");
    assert_eq!(servers(&["web,x,UP,bck=1"]), "100 1 of 1 servers up");
}

#[test]
fn closed_frontend_stops_the_backend_unless_another_one_forwards() {
    let (paused, open) = ("www,FRONTEND,PAUSED", "api,FRONTEND,OPEN,intercepted=1,hrsp_2xx=2");
    assert_eq!(behind(&[paused]), "Doubtful frontend www is disabled");
    let (used, idle) = ("www,FRONTEND,PAUSED,stot=5", "idle,FRONTEND,OPEN");
    assert_eq!(behind(&[used, idle]), "Doubtful frontend www is disabled");
    assert_eq!(behind(&[paused, idle]), "100 1 of 1 servers up, frontend www is disabled");
    assert_eq!(behind(&["www,FRONTEND,OPEN,slim=0"]), "Doubtful frontend www has maxconn 0");
    assert_eq!(behind(&["www,FRONTEND,STOP,stot=5"]), "Doubtful frontend www is shut down");
    assert_eq!(behind(&[paused, open]), "100 1 of 1 servers up, frontend www is disabled");
    assert_eq!(behind(&["web,FRONTEND,PAUSED", open]), "Doubtful frontend web is disabled");
    for unrelated in [
        &["www,FRONTEND,FULL"][..],
        &["redirect,FRONTEND,PAUSED,intercepted=3,hrsp_2xx=3"],
        &["mail,FRONTEND,PAUSED", "mail,a,UP", "mail,BACKEND,UP"],
        &["web,FRONTEND,OPEN", paused],
    ] {
        assert_eq!(behind(unrelated), "100 1 of 1 servers up", "{unrelated:?}");
    }
    let never_used = ["api,FRONTEND,PAUSED,stot=5", "web,a,UP", "web,BACKEND,UP"];
    assert_eq!(verdict(&never_used), "100 1 of 1 servers up");
}

#[test]
fn closed_frontend_of_unknown_use_is_a_warning() {
    let warning = |frontends: &[&str]| {
        let stats = stats(&[&[STATISTICS], frontends, &WEB].concat(), Some("web"));
        stats.and_then(Stats::evaluate).unwrap().warning
    };
    for frontends in [
        ["www,FRONTEND,PAUSED,stot=5", "api,FRONTEND,OPEN,stot=5"],
        ["www,FRONTEND,PAUSED", "api,FRONTEND,OPEN"],
        ["www,FRONTEND,PAUSED,intercepted=3,hrsp_2xx=3", "api,FRONTEND,OPEN"],
    ] {
        let warning = warning(&frontends).unwrap();
        assert!(warning.starts_with("frontend www is disabled") && warning.contains("`frontend`"));
    }
    assert_eq!(warning(&["www,FRONTEND,OPEN", "api,FRONTEND,OPEN"]), None);
    assert_eq!(warning(&["web,FRONTEND,OPEN", "api,FRONTEND,PAUSED"]), None);
}

#[test]
fn named_frontends_decide_alone() {
    let rows = page(&["www,FRONTEND,OPEN", "api,FRONTEND,PAUSED,stot=5", WEB[0], WEB[1]]);
    let through = |names: &str| {
        let named: Vec<String> = names.split(',').map(str::to_owned).collect();
        parse(&rows, Some("web"), &named, LegacyFigures::default(), &FailedServers::default())
    };
    assert_eq!(through("www").unwrap().warning, None);
    assert_eq!(describe(through("www")), "100 1 of 1 servers up, 0 connections");
    assert_eq!(describe(through("www,api")), "Doubtful frontend api is disabled");
    assert_eq!(describe(through("web")), "Doubtful HAProxy has no frontend web");
}

#[test]
fn possible_free_slots_get_a_hint() {
    let hidden = servers(&["web,a,UP", "web,t1,MAINT,stot=0", "web,t2,MAINT,stot=0"]);
    assert!(hidden.starts_with("33 ") && hidden.contains("`stats show-legends`"), "{hidden}");
    let shown = ["web,a,UP", "web,b,MAINT,stot=0,addr=192.0.2.1:80", "web,c,MAINT,stot=0"];
    assert_eq!(servers(&shown), "33 1 of 3 servers up");
}

#[test]
fn process_that_a_reload_replaced_is_not_a_stop() {
    let statistics = STATISTICS.replace("OPEN", "STOP");
    assert_eq!(
        verdict(&[&statistics, "web,FRONTEND,STOP", WEB[0], WEB[1]]),
        "100 1 of 1 servers up"
    );
}

#[test]
fn failed_server_stays_failed_until_it_is_checked() {
    let failed = FailedServers::default();
    let next = |checked: &str, status: &str| {
        let rows: [&str; 5] = [
            &format!("checks,a,{status},{checked}"),
            "checks,BACKEND,UP",
            &format!("web,a,{status},tracked=checks/a"),
            "web,b,UP 1/3,check_status=INI",
            "web,BACKEND,UP",
        ];
        let stats = parse(&page(&rows), Some("web"), &[], LegacyFigures::default(), &failed);
        stats.unwrap().servers.unwrap().0
    };
    assert_eq!(next("check_status=L4CON", "DOWN"), 1);
    assert_eq!(next("check_status=INI", "UP 1/3"), 1);
    assert_eq!(next("check_status=* INI", "UP 1/3"), 1);
    assert_eq!(next("check_status=L4OK,agent_status=INI", "UP"), 1);
    assert_eq!(next("check_status=L4OK", "UP"), 2);
    assert_eq!(next("check_status=INI", "UP 1/3"), 2);
    // `set server health` changes the state without a check or a reload.
    assert_eq!(next("check_status=INI,chkdown=1", "DOWN"), 1);
    assert_eq!(next("check_status=INI,chkdown=1", "UP"), 2);
}

#[test]
fn connections_are_those_of_the_frontends() {
    let connections = |frontends: &[&str], backend: Option<&str>| {
        let load = stats(&[frontends, &WEB].concat(), backend).unwrap().load;
        (load.connections.unwrap(), load.shared_connections)
    };
    let (www, own) = ("www,FRONTEND,OPEN,scur=200", "web,FRONTEND,OPEN,scur=30");
    let mail = ["mail,FRONTEND,OPEN,scur=7", "mail,a,UP", "mail,BACKEND,UP"];
    let all = [STATISTICS, www, mail[0], mail[1], mail[2]];
    assert_eq!(connections(&all, Some("web")), (200, Some(200)));
    assert_eq!(connections(&all, None), (207, Some(200)));
    assert_eq!(connections(&[STATISTICS, www, own], Some("web")), (30, None));
    assert_eq!(connections(&[STATISTICS, mail[0], mail[1], mail[2]], Some("web")), (7, Some(7)));
    assert_eq!(connections(&[], Some("web")), (2, None));
}

#[test]
fn old_meanings_count_rows_and_backend_connections() {
    let rows = page(&[
        "web,FRONTEND,OPEN,scur=200",
        "web,sock-1,OPEN,type=3",
        "web,a,UP,weight=30",
        "web,b,DOWN,weight=10",
        "web,free,MAINT (resolution)",
        "web,BACKEND,UP,scur=2",
    ]);
    let with = |counts_rows, backend_connections| {
        let legacy = LegacyFigures { counts_rows, backend_connections };
        describe(parse(&rows, Some("web"), &[], legacy, &FailedServers::default()))
    };
    assert_eq!(with(true, false), "25 1 of 2 servers up, 200 connections");
    assert_eq!(with(false, true), "75 1 of 2 servers up, 2 connections");
}

#[test]
fn load_is_summed_over_backends() {
    let rows = [
        "a,s,UP",
        "a,BACKEND,UP,qcur=3,scur=4,hrsp_2xx=90,hrsp_4xx=5,hrsp_5xx=5,rtime=20",
        "b,s,UP",
        "b,BACKEND,UP,qcur=1,scur=2,hrsp_2xx=300,rtime=60",
    ];
    assert_eq!(load_of(stats(&rows, None)), (Some(6), Some(4), Some(50), [400, 5, 0]));
    assert_eq!(load_of(stats(&rows, Some("a"))).2, Some(20));
}

#[test]
fn only_requests_that_clients_close_before_the_response_are_abandoned() {
    let page = |server: &str, backend: &str| {
        let server = format!("web,a,UP,{server}");
        // The first value of a column applies.
        let backend = format!("web,BACKEND,UP,{backend},hrsp_5xx=0");
        stats(&[&server, &backend], None)
    };
    // HAProxy 2.6 counts this for ten requests of each kind. Thirty ordinary requests are added to the backend.
    for (kind, server, backend, expected) in [
        ("idle keep-alive connection", "hrsp_2xx=10", "hrsp_2xx=40", 0),
        ("close with abortonclose", "cli_abrt=10", "hrsp_4xx=10,cli_abrt=10", 10),
        ("HTTP/2 cancel, or TCP reset", "cli_abrt=10", "hrsp_other=10,cli_abrt=10", 10),
        ("TCP reset without abortonclose", "cli_abrt=10", "hrsp_5xx=10,cli_abrt=10", 0),
        ("aborted download", "hrsp_2xx=10,cli_abrt=10", "hrsp_2xx=40,cli_abrt=10", 0),
        ("404 of the server", "hrsp_4xx=10", "hrsp_4xx=10", 0),
        ("404 of HAProxy", "", "hrsp_4xx=10", 0),
        ("404 and aborted download", "hrsp_4xx=10", "hrsp_2xx=40,hrsp_4xx=10,cli_abrt=10", 0),
        ("denial and aborted download", "", "hrsp_2xx=40,hrsp_4xx=10,dreq=10,cli_abrt=10", 0),
    ] {
        let later = page(server, &format!("{backend},hrsp_2xx=30"));
        let share = if expected == 0 { 0 } else { 250 };
        assert_eq!(abandoned_between(page("", ""), later), Some((expected, share)), "{kind}");
    }

    // Earlier responses of HAProxy itself do not turn later downloads into abandoned requests.
    let later = page("", "hrsp_4xx=500,hrsp_2xx=40,cli_abrt=10");
    assert_eq!(abandoned_between(page("", "hrsp_4xx=500"), later), Some((0, 0)));

    let tcp_mode = stats(&["web,a,UP", "web,BACKEND,UP,stot=40,cli_abrt=40"], None);
    assert_eq!(tcp_mode.ok().unwrap().counters.unanswered, None);
}

#[test]
fn unusable_pages_are_reported() {
    assert_eq!(describe(stats(&WEB, Some("x"))), "Doubtful HAProxy has no backend x with servers");
    assert_eq!(verdict(&WEB[..1]), "Doubtful the statistics page of HAProxy is incomplete");
    let html = parse("<html>", None, &[], LegacyFigures::default(), &FailedServers::default());
    assert!(describe(html).contains("is `path` right?"));
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), cases: 64, ..ProptestConfig::default() })]

    #[test]
    fn any_rows_give_a_consistent_result(rows in prop::collection::vec(
        "[ab],(s|t|FRONTEND|BACKEND),(UP|DOWN|MAINT|STOP|OPEN|)\
         (,(weight|uweight|bck|scur|rtime|hrsp_2xx|intercepted|type)=(0|1|3|x|18446744073709551615)){0,4}\
         (,tracked=[ab]/[st])?",
        0..12,
    )) {
        let mut rows: Vec<&str> = rows.iter().map(String::as_str).collect();
        rows.extend(["a,BACKEND,UP", "b,BACKEND,UP"]);
        if let Ok(Stats { servers: Some((up, all)), weights: Some((part, whole)), .. }) = stats(&rows, None) {
            prop_assert!(up <= all && part <= whole && (up > 0 || part == 0));
        }
    }
}
