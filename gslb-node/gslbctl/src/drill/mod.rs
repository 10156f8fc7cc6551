//! Commands for drills, which rehearse the loss of a region.

mod report;
mod schedule;
mod start;
mod status;
mod stop;
pub(crate) mod traffic;

pub(crate) use schedule::ScheduleCommand;

commands! {
    /// Rehearse the loss of a region: move its traffic away in steps, and then back.
    pub enum DrillCommand {
        Start(start::Start),
        #[command(visible_alias = "list")]
        Status(status::Status),
        Stop(stop::Stop),
        #[command(subcommand)]
        Schedule(ScheduleCommand),
        #[command(visible_alias = "show")]
        Report(report::Report),
    }
}
