//! The event loop of `gslbctl top`, which handles key presses, redraws and cluster polling concurrently.

use super::board::{Board, Mode, Topic, Wish};
use super::facts::{Days, Facts, days, look};
use super::screen::{draw, in_order};
use crate::change::ChangeForm;
use crate::client::Client;
use crate::show::events::Look;
use crate::{CtlError, Result, Session};
use clap::Args;
use gslb_api::{Applied, ExplainParams, ExplainReply, PlanReply};
use ratatui::DefaultTerminal;
use ratatui::crossterm::event::{self, Event, KeyCode, KeyEventKind, KeyModifiers};
use std::future::pending;
use std::io::{IsTerminal as _, stdin, stdout};
use std::pin::Pin;
use std::time::Duration;
use tokio::sync::{Notify, mpsc};
use tokio::time::{MissedTickBehavior, interval};

const EVERY: Duration = Duration::from_secs(2);
/// The redraw interval while no events arrive, so that the screen can show when its data becomes stale.
const DRAW: Duration = Duration::from_millis(500);
/// Number of polls (one minute) after which the load history is fetched again.
const A_MINUTE: u32 = 30;

/// Show the cluster live, with keys to drain regions, set weights and explain answers.
#[derive(Debug, Args)]
#[command(after_help = "\
Choose a region with the arrow keys, then press d, w or c: top prompts for a reason and shows where \
traffic would go before it changes anything. e explains what a client gets, q quits.

Examples:
  gslbctl top
  gslbctl --context prod/ctl.toml top")]
pub struct Top;

impl Top {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        if !(stdout().is_terminal() && stdin().is_terminal()) {
            let what = "top needs a terminal; elsewhere use `gslbctl status --watch` or `gslbctl events --follow`";
            return Err(CtlError::Usage(what.to_owned()));
        }
        let client = session.client()?;
        let facts = Facts::ask(&client).await?;
        let failed = |error: std::io::Error| CtlError::File(format!("the terminal: {error}"));
        let mut terminal = ratatui::try_init().map_err(failed)?;
        let ended = follow(&client, facts, &mut terminal).await;
        ratatui::restore();
        ended.map_err(failed)
    }
}

async fn follow(
    client: &Client,
    facts: Facts,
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
    let (news_of, news) = mpsc::channel(1);
    let again = Notify::new();
    tokio::select! {
        () = ask(client, &again, news_of) => Ok(()),
        ended = show(client, facts, terminal, keys, news, &again) => ended,
    }
}

/// Polls the cluster in a loop, separately from drawing, so that slow responses do not freeze the screen.
async fn ask(client: &Client, again: &Notify, news: mpsc::Sender<News>) {
    let (mut ticks, mut count) = (interval(EVERY), 0_u32);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        tokio::select! {
            _ = ticks.tick() => {}
            () = again.notified() => {}
        }
        if news.send(News::Look(Box::new(look(client).await))).await.is_err() {
            return;
        }
        count += 1;
        if count.is_multiple_of(A_MINUTE)
            && let Some(days) = days(client).await
        {
            let _ = news.send(News::Days(days)).await;
        }
    }
}

enum News {
    Look(Box<Result<Look>>),
    Days(Days),
}

async fn show(
    client: &Client,
    mut facts: Facts,
    terminal: &mut DefaultTerminal,
    mut keys: mpsc::Receiver<Event>,
    mut news: mpsc::Receiver<News>,
    again: &Notify,
) -> std::io::Result<()> {
    let (mut board, mut ticks) = (Board::default(), interval(DRAW));
    // The request that a key press started, until the cluster responds.
    let mut wished: Option<Pin<Box<dyn Future<Output = Mode> + '_>>> = None;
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
                if wished.is_some() {
                    // Ignore all keys but quit, because a second action would cancel the request in flight.
                    let is_ctrl_c = key.modifiers.contains(KeyModifiers::CONTROL)
                        && key.code == KeyCode::Char('c');
                    if is_ctrl_c || key.code == KeyCode::Char('q') {
                        return Ok(());
                    }
                    continue;
                }
                match board.key(key, &in_order(&facts.look.status.regions)) {
                    Wish::Nothing => {}
                    Wish::Quit => return Ok(()),
                    wish => {
                        let (form, asked) = (board.form.clone(), board.asked.clone());
                        wished = Some(Box::pin(fulfil(client, wish, form, asked)));
                        let lines = vec!["waiting for the cluster; q quits".to_owned()];
                        board.mode = Mode::Read(Topic::Waiting, lines);
                    }
                }
            }
            mode = async {
                match &mut wished {
                    Some(wished) => wished.await,
                    None => pending().await,
                }
            } => {
                (board.mode, wished) = (mode, None);
                again.notify_one();
            }
            Some(news) = news.recv() => match news {
                News::Look(answer) => facts.take(*answer),
                News::Days(days) => facts.days = days,
            },
            _ = ticks.tick() => {}
        }
    }
}

/// Sends the request for an action, and returns the mode that displays the result.
async fn fulfil(client: &Client, wish: Wish, form: ChangeForm, of: [String; 2]) -> Mode {
    let asked = match wish {
        Wish::Preview => preview(client, &form).await,
        Wish::Make => make(client, &form).await,
        _ => explain(client, of).await,
    };
    asked.unwrap_or_else(|error| Mode::from_error(&error))
}

async fn preview(client: &Client, form: &ChangeForm) -> Result<Mode> {
    let request = form.request().map_err(CtlError::Usage)?;
    let plan: PlanReply = client.post("/v1/plan", &request).await?;
    let mut lines = vec![form.outcome(&plan, plan.refused.is_some()), String::new()];
    for (region, load) in &plan.forecast.regions {
        lines.push(format!("{region}: {:.1} answers/s, then {:.1}", load.now, load.after));
    }
    lines.extend(plan.notes);
    let Some(why) = plan.refused else { return Ok(Mode::Confirm(lines)) };
    lines.extend(why.lines().map(str::to_owned));
    Ok(Mode::Read(Topic::Refused, lines))
}

async fn make(client: &Client, form: &ChangeForm) -> Result<Mode> {
    let request = form.request().map_err(CtlError::Usage)?;
    let applied: Applied = client.change(&request).await?;
    let done = format!("{}: done at revision {}", form.title(), applied.revision);
    Ok(Mode::Read(
        Topic::Result,
        vec![done, format!("To undo it: gslbctl undo {}", applied.revision)],
    ))
}

async fn explain(client: &Client, [name, of]: [String; 2]) -> Result<Mode> {
    let params = ExplainParams { name, client: of, resolver: None, rtype: None, without: None };
    let reply: ExplainReply = client.get("/v1/explain", &params).await?;
    let mut lines = vec![format!("{} for {}: {}", reply.name, reply.client, reply.summary)];
    for step in &reply.reasons {
        lines.extend([String::new(), step.filter.to_string()]);
        lines.extend(step.regions.iter().map(|of| format!("  {}: {}", of.region, of.why)));
    }
    lines.extend(reply.records);
    Ok(Mode::Read(Topic::Explanation, lines))
}
