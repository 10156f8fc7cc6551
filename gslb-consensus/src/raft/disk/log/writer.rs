//! The single thread that writes the Raft log. It preserves the order of changes and commits all queued changes
//! together.

use parking_lot::Mutex;
use std::io;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::thread::JoinHandle;
use std::time::Duration;

use openraft::storage::IOFlushed;
use tokio::sync::oneshot;

use super::data_dir::Watermarks;
use super::database::{Change, Database};
use super::inline::Inline;
use crate::raft::disk::write_latency::Stopwatch;
use crate::raft::simulation::Disk;
use crate::raft::types::{LogId, TypeConfig};

/// How long a new commit index may wait to be written together with another change.
pub(in crate::raft) const COMMITTED_LINGER: Duration = Duration::from_millis(50);

const BATCH_JOBS: usize = 512;

pub(in crate::raft) enum Done {
    Flushed(IOFlushed<TypeConfig>),
    Reply(oneshot::Sender<io::Result<()>>),
}

pub(in crate::raft) enum Job {
    Write(Change, Done),
    /// A new commit index. It is written with the next change, or on its own after a short delay.
    Committed(Option<LogId>),
    Compact(oneshot::Sender<io::Result<()>>),
    Close,
    #[cfg(test)]
    Fail,
}

pub(in crate::raft) struct Writer {
    jobs: Sender<Job>,
    worker: Worker,
}

enum Worker {
    Thread(Mutex<Option<JoinHandle<()>>>),
    Task(Arc<Inline>),
}

impl Writer {
    /// Starts the writer thread, which takes ownership of the database. With a simulated `disk`, starts a task instead.
    pub(in crate::raft) fn start(
        database: Database,
        watermarks: Watermarks,
        stopwatch: Arc<Stopwatch>,
        disk: Option<Arc<dyn Disk>>,
    ) -> io::Result<Self> {
        let (jobs, receiver) = channel();
        let log = OpenLog { database, watermarks, stopwatch, committed: None, broken: None };
        let worker = match disk {
            Some(disk) => Worker::Task(Inline::start(log, receiver, disk)),
            None => {
                let thread = std::thread::Builder::new().name("gslb-log".to_owned());
                Worker::Thread(Mutex::new(Some(thread.spawn(move || log.run(&receiver))?)))
            }
        };
        Ok(Self { jobs, worker })
    }

    fn send(&self, job: Job) -> io::Result<()> {
        self.jobs.send(job).map_err(|_| closed())?;
        if let Worker::Task(task) = &self.worker {
            task.wake();
        }
        Ok(())
    }

    /// Queues a change. `done` receives the result once the change is durable or has failed.
    pub(in crate::raft) fn write(&self, change: Change, done: Done) -> io::Result<()> {
        self.send(Job::Write(change, done))
    }

    pub(in crate::raft) fn committed(&self, committed: Option<LogId>) -> io::Result<()> {
        self.send(Job::Committed(committed))
    }

    pub(in crate::raft) fn compact(&self, done: oneshot::Sender<io::Result<()>>) -> io::Result<()> {
        self.send(Job::Compact(done))
    }

    /// Writes the queued changes, closes the log file and stops the writer thread.
    pub(in crate::raft) fn close(&self) {
        let _ = self.send(Job::Close);
        match &self.worker {
            Worker::Thread(thread) => {
                let thread = thread.lock().take();
                if let Some(thread) = thread {
                    let _ = thread.join();
                }
            }
            Worker::Task(task) => task.close(),
        }
    }
}

pub(in crate::raft) struct OpenLog {
    database: Database,
    watermarks: Watermarks,
    stopwatch: Arc<Stopwatch>,
    committed: Option<Option<LogId>>,
    /// The first write error. Nothing is written after it, because a failed fsync cannot safely be retried.
    broken: Option<String>,
}

impl OpenLog {
    fn run(mut self, jobs: &Receiver<Job>) {
        let mut open = true;
        while open {
            let first = if self.has_pending_commit_index() {
                match jobs.recv_timeout(COMMITTED_LINGER) {
                    Ok(job) => Some(job),
                    Err(RecvTimeoutError::Timeout) => None,
                    Err(RecvTimeoutError::Disconnected) => Some(Job::Close),
                }
            } else {
                Some(jobs.recv().unwrap_or(Job::Close))
            };
            open = self.process_batch(first, jobs);
        }
    }

    pub(in crate::raft) fn has_pending_commit_index(&self) -> bool {
        self.committed.is_some()
    }

    /// Commits the job `first` together with the jobs queued after it. If `first` is `None`, writes only the pending
    /// commit index. Returns whether the log is still open.
    pub(in crate::raft) fn process_batch(
        &mut self,
        first: Option<Job>,
        jobs: &Receiver<Job>,
    ) -> bool {
        let (mut batch, mut compaction, mut open) = (Vec::new(), None, true);
        let alone = first.is_none();
        let mut next = first;
        while let Some(job) = next {
            match job {
                Job::Write(change, done) => batch.push((change, done)),
                Job::Committed(committed) => self.committed = Some(committed),
                Job::Compact(done) => {
                    compaction = Some(done);
                    break;
                }
                Job::Close => {
                    open = false;
                    break;
                }
                #[cfg(test)]
                Job::Fail => self.broken = Some("the disk is gone".to_owned()),
            }
            next = if batch.len() < BATCH_JOBS { jobs.try_recv().ok() } else { None };
        }
        if !batch.is_empty() || ((alone || !open) && self.committed.is_some()) {
            self.commit(batch);
        }
        if let Some(done) = compaction {
            let _ = done.send(self.compact());
        }
        open
    }

    /// Compacts the log file. A failure is as fatal as a failed write, because the file's contents are then unknown.
    fn compact(&mut self) -> io::Result<()> {
        if self.broken.is_none()
            && let Err(error) = self.database.compact()
        {
            tracing::error!(%error, "cannot compact the log; Raft stops on this node");
            self.broken = Some(error.to_string());
        }
        self.broken.clone().map_or(Ok(()), |reason| Err(io::Error::other(reason)))
    }

    /// Makes a batch durable, and notifies the waiters in the order of their jobs.
    fn commit(&mut self, batch: Vec<(Change, Done)>) {
        if self.broken.is_none() {
            let stopwatch = Arc::clone(&self.stopwatch);
            if let Err(reason) = stopwatch.time(|| self.write(&batch)) {
                tracing::error!(%reason, "cannot write the log; Raft stops on this node");
                self.broken = Some(reason);
            }
        }
        for (_, done) in batch {
            let result = match &self.broken {
                None => Ok(()),
                Some(reason) => Err(io::Error::other(reason.clone())),
            };
            match done {
                Done::Flushed(callback) => callback.io_completed(result),
                Done::Reply(sender) => drop(sender.send(result)),
            }
        }
    }

    /// Commits a batch to the database, then raises the vote term and the purge index in `data.toml`.
    fn write(&mut self, batch: &[(Change, Done)]) -> Result<(), String> {
        let committed = self.committed.take().map(Change::Committed);
        let changes = batch.iter().map(|(change, _)| change).chain(committed.as_ref());
        self.database.commit(changes).map_err(|error| error.to_string())?;
        let (mut term, mut below) = (None, None);
        for (change, _) in batch {
            match change {
                Change::Vote(vote) => term = Some(vote.leader_id.term),
                Change::Purge(upto) => below = Some(upto.index + 1),
                _ => {}
            }
        }
        self.watermarks.raise(term, below).map_err(|error| format!("data.toml: {error}"))
    }
}

fn closed() -> io::Error {
    io::Error::new(io::ErrorKind::BrokenPipe, "the log is closed")
}

#[cfg(test)]
impl Writer {
    pub(in crate::raft) fn fail_from_now_on(&self) {
        self.jobs.send(Job::Fail).unwrap();
    }
}
