use super::*;
use crate::probe::parse_config;
use gslb_state::feed::GeoIpFileInfo;
use gslb_state::geoip::Rollout;
use gslb_state::{EndpointState, Health};
use gslb_test_traffic::TrafficFile;

fn old_file() -> String {
    let mut file = TrafficFile::default();
    file.region("fra");
    file.monitor("m", "tcp").port(80);
    file.pool("web").monitor("m");
    file.endpoint("f1", "fra").address("192.0.2.1");
    file.endpoint("f2", "fra").address("192.0.2.2");
    file.finish()
}

fn configured(text: &str, index: u64) -> State {
    State { config: parse_config(text), config_index: index, index, ..State::default() }
}

fn without_f2(index: u64) -> State {
    configured(
        &old_file().replace(
            "[[pools.endpoints]]\nid = \"f2\"\nregion = \"fra\"\naddress = \"192.0.2.2\"\n",
            "",
        ),
        index,
    )
}

fn down(mut state: State, endpoint: &str) -> Arc<State> {
    let health = Health::new(false, 1);
    Arc::make_mut(&mut state.health).agreed.insert(endpoint.parse().unwrap(), health);
    Arc::new(state)
}

fn open(data: &Path) -> Fallback {
    Fallback::open(data, DiskWatch::default())
}

/// Starts a node that serves `state`, and returns its data directory.
fn serving(state: &Arc<State>) -> (tempfile::TempDir, Fallback) {
    let data = tempfile::tempdir().unwrap();
    let fallback = open(data.path());
    fallback.note_served(state, state.revision());
    (data, fallback)
}

/// Simulates a crash during the build of `state`, and returns the fallback of the restarted process.
fn die(fallback: &Fallback, state: &State) -> Fallback {
    std::mem::forget(fallback.attempt(state));
    open(&fallback.0.data)
}

#[test]
fn second_death_falls_back_with_current_health() {
    let (_data, fallback) = serving(&down(configured(&old_file(), 5), "f2"));
    let killer = down(without_f2(9), "f1");
    let fallback = die(&fallback, &killer);
    assert!(Arc::ptr_eq(&fallback.filter(&killer), &killer));
    let fallback = die(&fallback, &killer);
    assert_eq!(fallback.failed_parts(&killer), [ServingPart::Configuration].into());
    assert_eq!(fallback.revision().index, 5);
    let served = fallback.filter(&killer);
    for id in ["f1", "f2"] {
        let (pool, endpoint) = served.config.endpoint(&id.parse().unwrap()).unwrap();
        assert_eq!(served.endpoint_state(pool, endpoint).0, EndpointState::Sick, "{id}");
    }
    let undone = Arc::new(configured(&old_file(), 12));
    assert!(Arc::ptr_eq(&fallback.filter(&undone), &undone));
}

#[test]
fn replaying_older_states_does_not_reset_the_count() {
    let (_data, mut fallback) = serving(&Arc::new(configured(&old_file(), 5)));
    let (older, killer) = (Arc::new(without_f2(2)), without_f2(9));
    for _ in 0..2 {
        fallback = die(&fallback, &killer);
        let attempt = fallback.attempt(&older);
        fallback.note_served(&older, older.revision());
        drop(attempt);
    }
    assert_eq!(fallback.filter(&Arc::new(killer)).config_index, 5);
}

#[test]
fn success_or_an_orderly_stop_resets_the_count() {
    let (data, fallback) = serving(&Arc::new(configured(&old_file(), 5)));
    let next = Arc::new(without_f2(9));
    let fallback = die(&die(&fallback, &next), &next);
    fallback.close();
    let fallback = die(&open(data.path()), &next);
    assert!(fallback.failed_parts(&next).is_empty());
    let attempt = fallback.attempt(&next);
    fallback.note_served(&next, next.revision());
    drop(attempt);
    assert!(!die(&fallback, &next).0.has_failures);
}

#[test]
fn failed_geoip_files_do_not_hold_back_the_configuration() {
    let (_data, fallback) = serving(&Arc::new(configured(&old_file(), 5)));
    let file = GeoIpFileInfo { name: "city.mmdb".into(), bytes: 1, sha256: [1; 32] };
    let rollout = Rollout { files: vec![file], ..Rollout::default() };
    let mut killer = configured(&old_file(), 5);
    Arc::make_mut(&mut killer.places).active = rollout.clone();
    let fallback = die(&die(&fallback, &killer), &killer);

    let mut waiting = configured(&old_file(), 5);
    Arc::make_mut(&mut waiting.places).next = Some(rollout);
    assert_eq!(fallback.filter(&Arc::new(waiting)).places.next, None);

    let later = Arc::new(State { places: killer.places, ..without_f2(9) });
    assert_eq!(fallback.failed_parts(&later), [ServingPart::Geoip].into());
    let served = fallback.filter(&later);
    assert_eq!((served.config_index, served.places.active.files.len()), (9, 0));
}

#[test]
fn damaged_files_count_as_missing() {
    let data = tempfile::tempdir().unwrap();
    for name in ["builds", "serving", "serving-traffic"] {
        std::fs::write(data.path().join(name), [1, 0xff, 0xff]).unwrap();
    }
    let killer = Arc::new(configured(&old_file(), 5));
    let fallback = die(&die(&open(data.path()), &killer), &killer);
    assert_eq!(fallback.revision(), Revision::default());
    assert!(fallback.filter(&killer).config.pools.is_empty());
}

#[test]
fn partial_state_uses_stored_structure() {
    let worked = down(configured(&old_file(), 5), "f2");
    let (data, fallback) = serving(&worked);
    fallback.store(|_, _| true);
    fallback.store_traffic(&worked);
    let fallback = open(data.path());
    let partial = down(State { is_partial: true, ..without_f2(9) }, "f1");
    assert_eq!(fallback.failed_parts(&partial), [ServingPart::Configuration].into());
    let served = fallback.filter(&partial);
    assert_eq!((served.config_index, served.index, served.is_partial), (5, 9, false));
    for id in ["f1", "f2"] {
        let (pool, endpoint) = served.config.endpoint(&id.parse().unwrap()).unwrap();
        assert_eq!(served.endpoint_state(pool, endpoint).0, EndpointState::Sick, "{id}");
    }
    let grown = State { is_partial: true, ..configured(&old_file(), 5) };
    assert_eq!(fallback.failed_parts(&grown), [ServingPart::Records].into());
    assert!(fallback.failed_parts(&configured(&old_file(), 12)).is_empty());
}

mod live {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn builds_do_not_wait_for_a_disk_that_hangs() {
        let (data, fallback) = serving(&Arc::new(configured(&old_file(), 5)));
        // Opening a named pipe blocks until it has a reader.
        let pipe = data.path().join("serving.new");
        assert!(std::process::Command::new("mkfifo").arg(&pipe).status().unwrap().success());
        let begin = || fallback.begin(Arc::new(without_f2(9)), Priority::Normal);

        assert!(begin().await.unwrap().is_none());
        let second = futures::FutureExt::now_or_never(begin());
        assert!(matches!(second, Some(Ok(None))), "the second build has waited");
    }
}
