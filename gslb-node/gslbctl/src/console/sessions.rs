//! The sessions of the team console. A user who signs in repeatedly evicts only that user's own sessions.

use axum::Router;
use gslb_sync::IgnorePoison;
use std::cmp::Reverse;
use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::{Duration, Instant};

/// The lifetime of a session.
pub(super) const LASTS: Duration = Duration::from_secs(12 * 3_600);
/// Maximum number of sessions per user. A further sign-in evicts the user's oldest session.
const OF_ONE_MAX: usize = 20;
/// Maximum number of sessions in total. A further sign-in evicts a session of the user who has the most.
const SESSIONS_MAX: usize = 1_000;

/// The IP address from which a user's browser sent its latest request.
pub(super) type PersonAt = Arc<Mutex<Option<String>>>;

/// The session of one user in one browser.
pub(super) struct Session {
    pub(super) person: String,
    /// The slot from which the session's API client reads the user's IP address.
    pub(super) person_at: PersonAt,
    /// The session's router. It is the only owner of the session's state, so the event streams end when it is dropped.
    pub(super) pages: Router,
    pub(super) until: Instant,
}

/// All sessions, keyed by the secret in the session cookie.
#[derive(Default)]
pub(super) struct Sessions(Mutex<HashMap<String, Session>>);

impl Sessions {
    fn all(&self) -> MutexGuard<'_, HashMap<String, Session>> {
        self.0.lock().ignore_poison()
    }

    pub(super) fn add(&self, id: String, session: Session, now: Instant) {
        let mut all = self.all();
        all.retain(|_, session| now < session.until);
        let mut counts: HashMap<String, usize> = HashMap::new();
        all.values().for_each(|of| *counts.entry(of.person.clone()).or_default() += 1);
        let count = |of: &Session| counts.get(&of.person).copied().unwrap_or_default();
        let has_most = count(&session) >= OF_ONE_MAX;
        if has_most || all.len() >= SESSIONS_MAX {
            let places = all.iter().filter(|(_, of)| !has_most || of.person == session.person);
            let first = places.max_by_key(|(_, of)| (count(of), Reverse(of.until)));
            let first = first.map(|(id, _)| id.clone());
            first.and_then(|id| all.remove(&id));
        }
        all.insert(id, session);
    }

    /// Returns the router and the address slot of a session, or `None` if the session is unknown or has expired.
    pub(super) fn pages(&self, id: &str, now: Instant) -> Option<(Router, PersonAt)> {
        let all = self.all();
        let session = all.get(id).filter(|session| now < session.until)?;
        Some((session.pages.clone(), Arc::clone(&session.person_at)))
    }

    pub(super) fn end(&self, id: &str) {
        self.all().remove(id);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn who_signs_in_often_signs_out_only_itself() {
        let (sessions, start) = (Sessions::default(), Instant::now());
        let add = |person: &str, number: usize| {
            let now = start + Duration::from_millis(number as u64);
            let session = Session {
                person: person.to_owned(),
                person_at: Arc::default(),
                pages: Router::new(),
                until: now + LASTS,
            };
            sessions.add(format!("{person} {number}"), session, now);
        };
        let is_in = |id: &str, now| sessions.pages(id, now).is_some();
        let later = start + Duration::from_secs(60);
        add("ann", 0);
        (1..=SESSIONS_MAX + 1).for_each(|number| add("bo", number));
        assert!(is_in("ann 0", later) && is_in(&format!("bo {}", SESSIONS_MAX + 1), later));
        assert_eq!(sessions.all().len(), 1 + OF_ONE_MAX);
        assert!(!is_in("ann 0", start + LASTS), "the session expires");

        // When the total limit is reached, a session of the user with the most sessions is evicted.
        (1..SESSIONS_MAX - 1).for_each(|number| add(&format!("p{number}"), number));
        assert_eq!(sessions.all().len(), SESSIONS_MAX);
        assert!((1..SESSIONS_MAX - 1).all(|number| is_in(&format!("p{number} {number}"), later)));
        assert!(is_in("ann 0", later));
        sessions.end("ann 0");
        assert!(!is_in("ann 0", later));
    }
}
