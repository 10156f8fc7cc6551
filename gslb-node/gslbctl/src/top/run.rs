//! The event loop of `gslbctl top`, which handles key presses, redraws and cluster polling concurrently.

use super::board::{Action, InputState, Mode, Topic};
use super::facts::{ClusterData, Sparklines, fetch_sparklines, poll};
use super::screen::{draw, in_order};
use crate::change::ChangeForm;
use crate::client::Client;
use crate::show::events::Observation;
use crate::{CtlError, Result, Session};
use clap::Args;
use gslb_api::operations::{ExplainAnswer, PlanChange};
use gslb_api::{Applied, ExplainParams, ExplainReply, PlanReply};
use gslb_model::AppId;
use ratatui::DefaultTerminal;
use ratatui::crossterm::event::{self, Event, KeyCode, KeyEventKind, KeyModifiers};
use std::future::pending;
use std::io::{IsTerminal as _, stdin, stdout};
use std::pin::Pin;
use std::time::Duration;
use tokio::sync::{Notify, mpsc};
use tokio::time::{MissedTickBehavior, interval};

const POLL_INTERVAL: Duration = Duration::from_secs(2);
/// The redraw interval while no events arrive, so that the screen can show when its data becomes stale.
const REDRAW_INTERVAL: Duration = Duration::from_millis(500);
/// Number of polls (one minute) after which the load history is fetched again.
const POLLS_PER_HISTORY_REFRESH: u32 = 30;

/// Show a live view of the cluster, from which you can also move traffic.
#[derive(Debug, Args)]
#[command(after_help = "\
Select a region with the arrow keys, then press a key:
  d  Drain the region.
  w  Set the region's weight.
  c  Clear the region's override.
  e  Explain the answer that a client gets.
  q  Quit.

Before each change, `top` prompts for a reason and shows where the traffic would go.

Examples:
  gslbctl top
  gslbctl --context prod/ctl.toml top")]
pub struct Top {
    /// Show the status of this app, and limit all changes to it.
    #[arg(long)]
    app: Option<AppId>,
}

impl Top {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        if !(stdout().is_terminal() && stdin().is_terminal()) {
            let message = "top needs a terminal; elsewhere use `gslbctl status --watch` or `gslbctl events --follow`";
            return Err(CtlError::Usage(message.to_owned()));
        }
        let client = session.client()?;
        let facts = ClusterData::fetch(&client, self.app).await?;
        let failed = |error: std::io::Error| CtlError::File(format!("the terminal: {error}"));
        let mut terminal = ratatui::try_init().map_err(failed)?;
        let ended = follow(&client, facts, &mut terminal).await;
        ratatui::restore();
        ended.map_err(failed)
    }
}

async fn follow(
    client: &Client,
    facts: ClusterData,
    terminal: &mut DefaultTerminal,
) -> std::io::Result<()> {
    let (sender, keys) = mpsc::channel(16);
    // This thread runs until the process exits, because its blocking read cannot be interrupted.
    std::thread::spawn(move || {
        while let Ok(event) = event::read() {
            if sender.blocking_send(event).is_err() {
                return;
            }
        }
    });
    let (update_sender, updates) = mpsc::channel(1);
    let (refresh, app) = (Notify::new(), facts.latest.status.app.clone());
    tokio::select! {
        () = poll_loop(client, app, &refresh, update_sender) => Ok(()),
        ended = ui_loop(client, facts, terminal, keys, updates, &refresh) => ended,
    }
}

/// Polls the cluster in a loop, separately from drawing, so that slow responses do not freeze the screen.
async fn poll_loop(
    client: &Client,
    app: Option<AppId>,
    refresh: &Notify,
    updates: mpsc::Sender<Update>,
) {
    let (mut ticks, mut count) = (interval(POLL_INTERVAL), 0_u32);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        tokio::select! {
            _ = ticks.tick() => {}
            () = refresh.notified() => {}
        }
        if updates.send(Update::Status(Box::new(poll(client, app.clone()).await))).await.is_err() {
            return;
        }
        count += 1;
        if count.is_multiple_of(POLLS_PER_HISTORY_REFRESH)
            && let Some(days) = fetch_sparklines(client).await
        {
            let _ = updates.send(Update::Days(days)).await;
        }
    }
}

enum Update {
    Status(Box<Result<Observation>>),
    Days(Sparklines),
}

async fn ui_loop(
    client: &Client,
    mut facts: ClusterData,
    terminal: &mut DefaultTerminal,
    mut keys: mpsc::Receiver<Event>,
    mut news: mpsc::Receiver<Update>,
    refresh: &Notify,
) -> std::io::Result<()> {
    let (mut board, mut ticks) = (InputState::default(), interval(REDRAW_INTERVAL));
    board.form.app = facts.latest.status.app.iter().map(AppId::as_str).collect();
    // The pending request that a key press started. `None` once the cluster has responded.
    let mut in_flight: Option<Pin<Box<dyn Future<Output = Mode> + '_>>> = None;
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        terminal.draw(|frame| draw(frame, &board, &facts))?;
        tokio::select! {
            event = keys.recv() => {
                let Some(event) = event else { return Ok(()) };
                let Event::Key(key) = event else { continue };
                if key.kind == KeyEventKind::Release {
                    continue;
                }
                if in_flight.is_some() {
                    // Ignore all keys but quit, because a second action would cancel the request in flight.
                    let is_ctrl_c = key.modifiers.contains(KeyModifiers::CONTROL)
                        && key.code == KeyCode::Char('c');
                    if is_ctrl_c || key.code == KeyCode::Char('q') {
                        return Ok(());
                    }
                    continue;
                }
                match board.handle_key(key, &in_order(&facts.latest.status.regions)) {
                    Action::Nothing => {}
                    Action::Quit => return Ok(()),
                    action => {
                        let (form, explain_input) = (board.form.clone(), board.explain_input.clone());
                        in_flight = Some(Box::pin(perform(client, action, form, explain_input)));
                        let lines = vec!["waiting for the cluster; q quits".to_owned()];
                        board.mode = Mode::Read(Topic::Waiting, lines);
                    }
                }
            }
            mode = async {
                match &mut in_flight {
                    Some(request) => request.await,
                    None => pending().await,
                }
            } => {
                (board.mode, in_flight) = (mode, None);
                refresh.notify_one();
            }
            Some(news) = news.recv() => match news {
                Update::Status(answer) => facts.update(*answer),
                Update::Days(days) => facts.days = days,
            },
            _ = ticks.tick() => {}
        }
    }
}

/// Sends the request for an action, and returns the mode that displays the result.
async fn perform(
    client: &Client,
    action: Action,
    form: ChangeForm,
    explain_input: [String; 2],
) -> Mode {
    let result = match action {
        Action::Preview => preview(client, &form).await,
        Action::Apply => apply(client, &form).await,
        _ => explain(client, explain_input).await,
    };
    result.unwrap_or_else(|error| Mode::from_error(&error))
}

async fn preview(client: &Client, form: &ChangeForm) -> Result<Mode> {
    let request = form.request().map_err(CtlError::Usage)?;
    let plan: PlanReply = client.submit(PlanChange, &request).await?;
    let mut lines = vec![form.outcome(&plan, plan.refused.is_some()), String::new()];
    for (region, load) in &plan.forecast.regions {
        lines.push(format!("{region}: {:.1} answers/s, then {:.1}", load.now, load.after));
    }
    lines.extend(plan.notes);
    let Some(reason) = plan.refused else { return Ok(Mode::Confirm(lines)) };
    lines.extend(reason.lines().map(str::to_owned));
    Ok(Mode::Read(Topic::Refused, lines))
}

async fn apply(client: &Client, form: &ChangeForm) -> Result<Mode> {
    let request = form.request().map_err(CtlError::Usage)?;
    let applied: Applied = client.change(&request).await?;
    let done = format!("{}: done at revision {}", form.title(), applied.revision);
    Ok(Mode::Read(
        Topic::Result,
        vec![done, format!("To undo it: gslbctl undo {}", applied.revision)],
    ))
}

async fn explain(client: &Client, [name, address]: [String; 2]) -> Result<Mode> {
    let params =
        ExplainParams { name, client: address, resolver: None, rtype: None, without: None };
    let reply: ExplainReply = client.get_with(ExplainAnswer, &params).await?;
    let mut lines = vec![format!("{} for {}: {}", reply.name, reply.client, reply.summary)];
    for step in &reply.reasons {
        lines.extend([String::new(), step.filter.to_string()]);
        lines.extend(
            step.regions
                .iter()
                .map(|step_region| format!("  {}: {}", step_region.region, step_region.why)),
        );
    }
    lines.extend(reply.records);
    Ok(Mode::Read(Topic::Explanation, lines))
}
