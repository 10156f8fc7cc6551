//! Draws the screen of `gslbctl top` from the cluster data and the input state.

use super::board::{InputState, Mode, Topic};
use super::facts::ClusterData;
use crate::print::{minute, wrap};
use crate::show::events::Kind;
use gslb_api::{ClientsState, HealthState, RegionStatus, StatusReply};
use ratatui::Frame;
use ratatui::layout::{Constraint, Layout, Rect};
use ratatui::style::{Color, Modifier, Style};
use ratatui::text::{Line, Span};
use ratatui::widgets::{Block, Paragraph, Row, Table, TableState, Wrap};

const KEYS: &str = "↑↓ region   d drain   w weight   c clear   e explain   q quit";
const DIM: Style = Style::new().add_modifier(Modifier::DIM);
const BOLD: Style = Style::new().add_modifier(Modifier::BOLD);

/// The columns of the region table, with their fixed widths. Columns that do not fit are dropped from the right.
const COLUMNS: [(&str, u16); 8] = [
    ("REGION", 14),
    ("STATE", 11),
    ("ANSWERS/S", 9),
    ("SHARE", 6),
    ("USED", 6),
    ("WEIGHT", 6),
    ("IN USE", 8),
    ("LAST 24 HOURS", 24),
];
const SPACE: u16 = 2;

/// Draws the whole screen, with problems first.
pub(super) fn draw(frame: &mut Frame<'_>, board: &InputState, facts: &ClusterData) {
    let status = &facts.latest.status;
    let area = frame.area();
    let unknown = facts.stale_message();
    let (text, colour) = match &unknown {
        Some(reason) => (reason.as_str(), Color::Reset),
        None => (status.summary.as_str(), tone(status)),
    };
    let columns = area.width.into();
    let headline = wrap(text, columns, "").into_iter();
    let clients = status.clients.as_ref().filter(|_| unknown.is_none());
    let clients = clients.map_or_else(String::new, |it| it.describe(status.has_partial_failures()));
    let clients = wrap(&clients, columns, "").into_iter().map(Line::from);
    let head: Vec<Line<'_>> =
        headline.map(|line| Line::styled(line, BOLD.fg(colour))).chain(clients).collect();
    let regions = u16::try_from(status.regions.len()).unwrap_or(u16::MAX).saturating_add(1);
    let rows = [
        Constraint::Length(u16::try_from(head.len()).unwrap_or(u16::MAX).min(area.height / 3)),
        Constraint::Length(regions.min(area.height / 3)),
        Constraint::Min(3),
        Constraint::Length(1),
    ];
    let [top, table, rest, foot] = Layout::vertical(rows).areas(area);
    frame.render_widget(Paragraph::new(head), top);
    draw_regions(frame, table, board, facts);
    match &board.mode {
        Mode::Confirm(lines) => draw_text(frame, rest, " Preview ", lines),
        Mode::Read(topic, lines) => draw_text(frame, rest, title(*topic), lines),
        Mode::Browse | Mode::Type(_) => draw_warnings_and_events(frame, rest, facts),
    }
    frame.render_widget(Paragraph::new(footer_line(board)), foot);
    if unknown.is_some() {
        // The data is stale, so remove all colours.
        frame.buffer_mut().set_style(area, Style::new().fg(Color::Reset).bg(Color::Reset));
    }
}

/// Returns the colour of the headline. It is red if some clients get no healthy answer, and yellow if clients were
/// moved to another region or there are warnings.
fn tone(status: &StatusReply) -> Color {
    match status.clients.as_ref().map(|clients| clients.state) {
        _ if status.has_failing_clients() => Color::Red,
        Some(ClientsState::Moved) => Color::Yellow,
        _ if !status.warnings.is_empty() => Color::Yellow,
        _ => Color::Reset,
    }
}

/// Returns the ID and weight of each region in display order, with unhealthy regions first.
pub(super) fn in_order(regions: &[RegionStatus]) -> Vec<(String, u16)> {
    sorted(regions).into_iter().map(|region| (region.id.clone(), region.weight)).collect()
}

fn sorted(regions: &[RegionStatus]) -> Vec<&RegionStatus> {
    let mut regions: Vec<&RegionStatus> = regions.iter().collect();
    regions.sort_by_key(|region| region.condition().rank());
    regions
}

fn draw_regions(frame: &mut Frame<'_>, area: Rect, board: &InputState, facts: &ClusterData) {
    let percent =
        |value: Option<f64>| value.map_or_else(|| "-".to_owned(), |value| format!("{value:.0} %"));
    let row = |region: &&RegionStatus| {
        let in_use = region.pools.iter().map(|pool| pool.up.max(pool.failing)).sum::<usize>();
        let total = region.pools.iter().map(|pool| pool.of).sum::<usize>();
        Row::new([
            Line::from(region.id.clone()),
            Line::styled(region.condition().as_str(), Style::new().fg(colour(region.condition()))),
            Line::from(format!("{:.1}", region.answers_per_second)).right_aligned(),
            Line::from(percent(region.share_percent)).right_aligned(),
            Line::from(percent(region.used_percent)).right_aligned(),
            Line::from(region.weight.to_string()).right_aligned(),
            Line::from(format!("{in_use} of {total}")),
            Line::from(facts.days.get(&region.id).cloned().unwrap_or_default()),
        ])
    };
    let regions = sorted(&facts.latest.status.regions);
    let mut left = area.width + SPACE;
    let fitting = COLUMNS.iter().take_while(|(_, width)| {
        let fits = left >= width + SPACE;
        left = left.saturating_sub(width + SPACE);
        fits
    });
    let fitting: Vec<&(&str, u16)> = fitting.collect();
    let widths = fitting.iter().map(|(_, width)| Constraint::Length(*width));
    let heads = fitting.iter().map(|(head, _)| *head);
    let table = Table::new(regions.iter().map(row), widths).column_spacing(SPACE);
    let table = table.header(Row::new(heads).style(DIM));
    let table = table.row_highlight_style(Style::new().add_modifier(Modifier::REVERSED));
    let selected = board.selected_index(regions.iter().map(|region| region.id.as_str()));
    let mut state = TableState::new().with_selected(selected);
    frame.render_stateful_widget(table, area, &mut state);
}

fn colour(state: HealthState) -> Color {
    match state {
        HealthState::Up => Color::Green,
        HealthState::Partial | HealthState::Degraded => Color::Yellow,
        HealthState::Down | HealthState::Failing => Color::Red,
        HealthState::Unused | HealthState::Unknown => Color::Reset,
        HealthState::Drained | HealthState::ForcedDown | HealthState::Drill => Color::Magenta,
    }
}

fn title(topic: Topic) -> &'static str {
    match topic {
        Topic::Waiting => " Waiting ",
        Topic::Error => " Error ",
        Topic::Refused => " Refused ",
        Topic::Result => " Result ",
        Topic::Explanation => " Explain ",
    }
}

fn draw_text(frame: &mut Frame<'_>, area: Rect, title: &str, lines: &[String]) {
    let lines: Vec<Line<'_>> = lines.iter().map(|line| Line::from(line.as_str())).collect();
    let block = Block::bordered().title(title).border_style(DIM);
    frame.render_widget(Paragraph::new(lines).wrap(Wrap { trim: false }).block(block), area);
}

/// Draws the warnings and the latest events, side by side if the terminal is wide enough.
fn draw_warnings_and_events(frame: &mut Frame<'_>, area: Rect, facts: &ClusterData) {
    let halves = [Constraint::Percentage(50), Constraint::Percentage(50)];
    let [left, right] = match area.width {
        0..110 => Layout::vertical(halves).areas(area),
        _ => Layout::horizontal(halves).areas(area),
    };
    let status = &facts.latest.status;
    let problems = status.incidents.iter().map(|incident| &incident.text).chain(&status.warnings);
    let warnings: Vec<String> = problems.map(|problem| format!("• {problem}")).collect();
    draw_text(frame, left, " Needs a look ", &warnings);
    let event = |event: &crate::show::events::Event| {
        let tone = match event.kind {
            Kind::Up => Color::Green,
            Kind::Failing | Kind::Down => Color::Red,
            Kind::Change | Kind::Warning => Color::Reset,
        };
        let time = Span::styled(format!("{}  ", minute(event.at_ms)), DIM);
        Line::from(vec![time, Span::styled(event.what.clone(), Style::new().fg(tone))])
    };
    let events: Vec<Line<'_>> =
        facts.latest.events.iter().rev().take(usize::from(right.height)).map(event).collect();
    let block = Block::bordered().title(" Latest events, UTC ").border_style(DIM);
    frame.render_widget(Paragraph::new(events).block(block), right);
}

/// Returns the footer line: the field that is being edited, or the available keys.
fn footer_line(board: &InputState) -> Line<'static> {
    match &board.mode {
        Mode::Browse => Line::styled(KEYS, DIM),
        Mode::Type(field) => Line::from(vec![
            Span::styled(format!("{}: ", field.prompt()), BOLD),
            Span::raw(format!("{}▏", board.text)),
            match &board.error {
                Some(reason) => Span::styled(format!("   {reason}"), Style::new().fg(Color::Red)),
                None => Span::styled("   Enter: next   Esc: cancel", DIM),
            },
        ]),
        Mode::Confirm(_) => Line::styled("Enter: make this change   Esc: cancel", BOLD),
        Mode::Read(..) => Line::styled("any key: back", DIM),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::CtlError;

    #[test]
    fn error_is_not_titled_as_an_explanation() {
        let mode = Mode::from_error(&CtlError::Usage("no such region".to_owned()));
        let Mode::Read(topic, lines) = mode else { panic!("the error is not displayed") };
        assert_eq!(title(topic), " Error ");
        assert!(lines.concat().contains("no such region"), "{lines:?}");
    }
}
