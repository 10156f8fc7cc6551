//! The memory and time that a piece of work used.

use std::collections::HashMap;
use std::time::Duration;

/// Number of objects whose cost is recorded unconditionally. Further objects are recorded only if they need much memory
/// or time.
const OBJECTS_MAX: usize = 10_000;
const LARGE_BYTES: i64 = 64 << 10;
const SLOW: Duration = Duration::from_millis(10);

#[derive(Clone, Debug, Default)]
pub struct Cost {
    /// Peak memory that the work held or reserved in advance, in bytes.
    pub peak_bytes: u64,
    /// Memory that the result of the work still holds, in bytes.
    pub retained_bytes: u64,
    pub cpu: Duration,
    /// Cost of each object, keyed by kind and name, such as `zone shop.example.`. Work done for several objects counts
    /// in full for each of them.
    pub objects: HashMap<String, Share>,
}

/// The memory and time that one object, such as a zone, adds to the total cost.
#[derive(Clone, Copy, Debug, Default)]
pub struct Share {
    /// Bytes allocated minus bytes freed.
    pub bytes: i64,
    /// Elapsed wall-clock time. CPU time is not used, because reading it would take a system call for each object.
    pub time: Duration,
}

impl Cost {
    pub(crate) fn attribute(&mut self, object: &str, share: Share) {
        if let Some(sum) = self.objects.get_mut(object) {
            sum.bytes += share.bytes;
            sum.time += share.time;
        } else if self.objects.len() < OBJECTS_MAX
            || share.bytes >= LARGE_BYTES
            || share.time >= SLOW
        {
            self.objects.insert(object.to_owned(), share);
        }
    }

    /// Returns the combined cost of this work followed by `later`, assuming that the result of this work stays in
    /// memory.
    pub fn then(mut self, later: Self) -> Self {
        self.peak_bytes = self.peak_bytes.max(self.retained_bytes + later.peak_bytes);
        self.retained_bytes += later.retained_bytes;
        self.cpu += later.cpu;
        later.objects.into_iter().for_each(|(object, share)| self.attribute(&object, share));
        self
    }
}
