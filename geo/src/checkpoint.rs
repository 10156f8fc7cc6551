//! Checkpoints in long computations, at which an application can measure or cancel them.
//!
//! Like a logging facade, these functions do nothing until the application installs a [`Hook`]. The hook cancels a
//! computation by unwinding, so a checkpoint must not be placed where shared data is half updated.

use std::fmt::Display;
use std::sync::OnceLock;

/// An object, such as a zone, to which the work of a computation is attributed.
#[derive(Clone, Copy)]
pub struct Object<'a> {
    /// The user-facing name of the object's kind, such as `zone`.
    pub kind: &'static str,
    /// The name of the object.
    pub name: &'a dyn Display,
}

/// An event that a computation reports at a checkpoint.
#[derive(Clone, Copy)]
pub enum Event<'a> {
    /// One more step of a loop begins.
    Step,
    /// The computation is about to allocate at most this many bytes.
    Reserve(u64),
    /// All work until the next `Begin` event is attributed to these objects.
    Begin(&'a [Object<'a>]),
}

/// A callback that receives the checkpoint events of all threads. It runs on the thread that reports the event.
pub type Hook = fn(Event<'_>);

static HOOK: OnceLock<Hook> = OnceLock::new();

/// Installs the process-wide checkpoint hook. Later calls have no effect.
pub fn set_hook(hook: Hook) {
    HOOK.get_or_init(|| hook);
}

/// Marks one step of a loop whose length depends on the input. It takes a few nanoseconds.
pub fn step() {
    report(Event::Step);
}

/// Announces a large allocation, so that the computation can be cancelled before it is made.
pub fn reserve(bytes: u64) {
    report(Event::Reserve(bytes));
}

/// Attributes the following work to one object.
pub fn begin(kind: &'static str, name: &dyn Display) {
    begin_all(&[Object { kind, name }]);
}

/// Attributes the following work to each of these objects; an empty list ends the attribution.
pub fn begin_all(objects: &[Object<'_>]) {
    report(Event::Begin(objects));
}

fn report(event: Event<'_>) {
    if let Some(hook) = HOOK.get() {
        hook(event);
    }
}
