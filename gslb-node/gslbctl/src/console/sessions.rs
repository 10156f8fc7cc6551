//! Who is signed in at the console of a team. People who sign in often sign out nobody but themselves.

use axum::Router;
use gslb_sync::IgnorePoison;
use std::cmp::Reverse;
use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::{Duration, Instant};

/// How long a person stays signed in.
pub(super) const LASTS: Duration = Duration::from_secs(12 * 3_600);
/// Most browsers of one person; the next one takes the place of that which signed in first.
const OF_ONE_MAX: usize = 20;
/// Most in all; the next one takes a place of whoever has most.
const SESSIONS_MAX: usize = 1_000;

/// The address of a person, as their browser asked last.
pub(super) type PersonAt = Arc<Mutex<Option<String>>>;

/// One browser of a person.
pub(super) struct Session {
    pub(super) person: String,
    /// Where its client reads for whose address it asks.
    pub(super) person_at: PersonAt,
    /// The only holder of what its pages know: the streams of a session end with it.
    pub(super) pages: Router,
    pub(super) until: Instant,
}

/// All of them, by the secret in their cookie.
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

    /// The pages of a session that has not ended.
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
        assert!(!is_in("ann 0", start + LASTS), "it ends by itself");

        // With many people, whoever has most makes room.
        (1..SESSIONS_MAX - 1).for_each(|number| add(&format!("p{number}"), number));
        assert_eq!(sessions.all().len(), SESSIONS_MAX);
        assert!((1..SESSIONS_MAX - 1).all(|number| is_in(&format!("p{number} {number}"), later)));
        assert!(is_in("ann 0", later));
        sessions.end("ann 0");
        assert!(!is_in("ann 0", later));
    }
}
