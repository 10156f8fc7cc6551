//! Commands for drills, which rehearse the loss of a region.

mod report;
mod schedule;
mod start;
mod status;
mod stop;

pub(crate) use schedule::ScheduleCommand;

commands! {
    /// Rehearse the loss of a region: move its traffic away in steps, and back again.
    pub enum DrillCommand {
        Start(start::Start),
        Status(status::Status),
        Stop(stop::Stop),
        #[command(subcommand)]
        Schedule(ScheduleCommand),
        Report(report::Report),
    }
}
