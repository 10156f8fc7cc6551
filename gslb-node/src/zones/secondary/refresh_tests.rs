use super::refresh::{OwnCopy, Refreshed, transfer_highest};
use super::survey::{Hints, Survey};
use gslb_model::DnsName;
use gslb_model::zone::read::read;
use std::cell::RefCell;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// A simulated primary. Its address ends with its position in the list of primaries.
#[derive(Clone, Copy)]
struct Primary {
    /// The answer to the SOA query. `None` means that the query fails.
    serial: Option<u32>,
    /// The serial of the transferred zone. `None` means that the transfer is refused.
    sends: Option<u32>,
    delay_ms: u64,
    is_known_dead: bool,
}

const DEAD: Primary = Primary { serial: None, sends: None, delay_ms: 5_000, is_known_dead: false };

fn primary(serial: u32, delay_ms: u64) -> Primary {
    Primary { serial: Some(serial), sends: Some(serial), delay_ms, is_known_dead: false }
}

fn address(position: usize) -> SocketAddr {
    format!("192.0.2.{position}:53").parse().unwrap()
}

fn copy(serial: u32) -> OwnCopy {
    OwnCopy { received: Some(serial), served: Some(serial), ..OwnCopy::default() }
}

struct Run {
    refreshed: Refreshed,
    /// The positions of the primaries, in the order of their SOA queries.
    queried: Vec<usize>,
    /// The positions of the primaries that received a transfer request.
    fetched: Vec<usize>,
    /// The simulated duration.
    took_ms: u128,
}

impl Run {
    async fn new(own: OwnCopy, primaries: &[Primary], hints: Hints) -> Self {
        let apex: DnsName = "a.example.".parse().unwrap();
        let addresses: Vec<SocketAddr> = (0..primaries.len()).map(address).collect();
        let position = |at: SocketAddr| addresses.iter().position(|other| *other == at).unwrap();
        let (queried, fetched) = (RefCell::new(Vec::new()), RefCell::new(Vec::new()));
        let query = |at: SocketAddr| {
            queried.borrow_mut().push(position(at));
            let Primary { serial, delay_ms, .. } = primaries[position(at)];
            async move {
                sleep(Duration::from_millis(delay_ms)).await;
                serial.ok_or_else(|| "timed out".to_owned())
            }
        };
        let fetch = |at: SocketAddr, _| {
            fetched.borrow_mut().push(position(at));
            let text = |serial| format!("@ 1 SOA ns host {serial} 1 1 1 1\n@ 1 NS ns\n");
            let zone = primaries[position(at)].sends.map(|one| read(&apex, &text(one)).unwrap());
            std::future::ready(zone.ok_or_else(|| "refused".to_owned()))
        };
        let began = Instant::now();
        let is_dead = |at: SocketAddr| primaries[position(at)].is_known_dead;
        let survey = Survey::start(&addresses, hints, is_dead, query).await;
        let refreshed = transfer_highest(&apex, own, survey, fetch).await;
        let took_ms = began.elapsed().as_millis();
        Self { refreshed, queried: queried.take(), fetched: fetched.take(), took_ms }
    }

    fn serial(&self) -> Option<u32> {
        Some(self.refreshed.zone.as_ref()?.soa()?.serial)
    }

    fn failure(&self) -> &str {
        self.refreshed.failure.as_deref().unwrap_or_default()
    }
}

#[tokio::test(start_paused = true)]
async fn only_the_highest_serial_is_transferred() {
    let changed = OwnCopy { needs_full_transfer: true, ..copy(20) };
    let retransfer = OwnCopy { accepts_older_serial: true, ..changed };
    let held = OwnCopy { received: Some(25), ..copy(20) };
    for (own, [fast, slow], expected) in [
        (OwnCopy::default(), [7, 20], Some(20)),
        (copy(20), [21, 22], Some(22)),
        (copy(20), [7, 20], None),
        (copy(u32::MAX - 1), [u32::MAX, 3], Some(3)),
        (changed, [7, 20], Some(20)),
        (retransfer, [7, 9], Some(9)),
        (retransfer, [7, 20], Some(20)),
        (held, [20, 25], None),
        (held, [19, 20], Some(20)),
    ] {
        let run = Run::new(own, &[primary(fast, 1), primary(slow, 500)], Hints::default()).await;
        assert_eq!((run.serial(), run.failure()), (expected, ""), "{fast} {slow}");
        assert_eq!(run.fetched, Vec::from_iter(expected.map(|_| 1)), "{fast} {slow}");
    }
}

#[tokio::test(start_paused = true)]
async fn primaries_that_are_behind_are_reported() {
    let changed = OwnCopy { needs_full_transfer: true, ..copy(20) };
    for own in [copy(20), changed] {
        let run = Run::new(own, &[primary(7, 1), primary(8, 1)], Hints::default()).await;
        let expected = "every primary is behind (raise the serial, or run gslbctl zone retransfer a.example.): \
                        192.0.2.0:53: its serial 7 is older than 20; 192.0.2.1:53: its serial 8 is older than 20";
        assert_eq!((run.serial(), run.failure()), (None, expected));
        let run = Run::new(own, &[primary(7, 1), DEAD], Hints::default()).await;
        assert!(run.fetched.is_empty() && run.failure().ends_with("192.0.2.1:53: timed out"));
        let lying = Primary { sends: Some(7), ..primary(21, 1) };
        let run = Run::new(own, &[lying], Hints::default()).await;
        assert!(run.serial().is_none() && run.failure().contains("it sent serial 7"));
    }
}

#[tokio::test(start_paused = true)]
async fn rfc1996_section_3_11_sender_is_queried_first_and_wins_a_tie() {
    let notified = || Hints { senders: [address(1).ip()].into(), late: None };
    let run = Run::new(copy(20), &[primary(21, 1), primary(21, 500)], notified()).await;
    assert_eq!((run.queried, run.fetched), (vec![1, 0], vec![1]));
    let run = Run::new(copy(20), &[primary(22, 1), primary(21, 1)], notified()).await;
    assert_eq!(run.serial(), Some(22));
    let run = Run::new(copy(20), &[primary(21, 1), DEAD], notified()).await;
    assert!(run.serial() == Some(21) && run.took_ms < 1_300, "{}", run.took_ms);
}

#[tokio::test(start_paused = true)]
async fn slow_primary_delays_nothing_and_is_followed_later() {
    let known_dead = Primary { is_known_dead: true, ..DEAD };
    let run = Run::new(copy(20), &[primary(21, 1), known_dead], Hints::default()).await;
    assert!(run.serial() == Some(21) && run.took_ms < 100, "{}", run.took_ms);

    let primaries = [primary(21, 1), primary(22, 4_000), DEAD];
    let run = Run::new(copy(20), &primaries, Hints::default()).await;
    assert!(run.serial() == Some(21) && run.took_ms < 1_100, "{}", run.took_ms);
    let (survey, serial) = run.refreshed.unanswered.unwrap();
    let late = survey.find_newer(serial).await;
    let run = Run::new(copy(21), &primaries, Hints { late, ..Hints::default() }).await;
    assert_eq!((run.serial(), run.queried), (Some(22), vec![0, 2]));
}

#[tokio::test(start_paused = true)]
async fn failed_transfer_falls_back_and_is_reported_if_it_was_newer() {
    let refusing = Primary { sends: None, ..primary(22, 1) };
    let refusal = "192.0.2.0:53: refused";
    for (other, serial, failure) in
        [(22, Some(22), ""), (21, Some(21), refusal), (20, None, refusal)]
    {
        let run = Run::new(copy(20), &[refusing, primary(other, 3_000)], Hints::default()).await;
        assert_eq!((run.serial(), run.failure()), (serial, failure), "{other}");
    }
}
