//! Standard output as text and tables, or as JSON. Commands write through [`Output::show`].

use std::fmt::Display;
use std::io::{self, BufWriter, IsTerminal, Write};

use comfy_table::{Cell, ContentArrangement, Table, presets};
use owo_colors::{AnsiColors, OwoColorize};
use rustix::termios::tcgetwinsize;
use serde::Serialize;

use crate::args::{Color, Format};
use crate::formatting::escape;
use crate::hints::qualified;

/// Escape sequences: move to the top left corner, clear the rest of a line, clear the rest of the screen.
const CURSOR_HOME: &str = "\u{1b}[H";
const CLEAR_LINE: &str = "\u{1b}[K\n";
const CLEAR_REST: &str = "\u{1b}[J";

/// Standard output, in the requested format.
pub struct Output {
    writer: BufWriter<io::Stdout>,
    format: Format,
    paint: Paint,
    is_terminal: bool,
    /// Whether the output may suggest commands.
    has_hints: bool,
}

impl Output {
    pub fn new(format: Format, color: Color) -> Self {
        let terminal = io::stdout().is_terminal();
        let paint = Paint::new(color, terminal, std::env::var_os("NO_COLOR").is_some_and(|value| !value.is_empty()));
        Self { writer: BufWriter::new(io::stdout()), format, paint, is_terminal: terminal, has_hints: false }
    }

    /// Adds `--at` to the commands that the output suggests from now on.
    pub fn qualify_hints(&mut self) {
        self.has_hints = true;
    }

    /// Writes output without rewriting hints, because it contains user text.
    pub fn verbatim<T>(&mut self, write: impl FnOnce(&mut Self) -> T) -> T {
        let has_hints = std::mem::take(&mut self.has_hints);
        let result = write(self);
        self.has_hints = has_hints;
        result
    }

    pub fn paint(&self) -> Paint {
        self.paint
    }

    pub fn is_json(&self) -> bool {
        self.format == Format::Json
    }

    /// Whether the output goes to a terminal.
    pub fn is_terminal(&self) -> bool {
        self.is_terminal
    }

    /// Writes the result of a command: one JSON document over several lines, or a text that ends with a line break.
    pub fn show(&mut self, json: &impl Serialize, text: impl FnOnce(Paint) -> String) -> io::Result<()> {
        if self.is_json() { self.json(json) } else { self.text(&text(self.paint)) }
    }

    /// Writes one of several results: one JSON document on one line, or a text that ends with a line break.
    pub fn show_line(&mut self, json: &impl Serialize, text: impl FnOnce(Paint) -> String) -> io::Result<()> {
        if self.is_json() { self.json_line(json) } else { self.text(&text(self.paint)) }
    }

    /// Writes the bytes of a value unchanged, because they may be the content of a file. Only a terminal gets a final line break.
    pub fn bytes(&mut self, value: &[u8]) -> io::Result<()> {
        let mut out = io::stdout().lock();
        out.write_all(value)?;
        if self.is_terminal() && !value.ends_with(b"\n") {
            out.write_all(b"\n")?;
        }
        out.flush()
    }

    pub fn format(&self) -> Format {
        self.format
    }

    /// Warns on standard error. Programs match on `kind`.
    pub fn warn(&self, kind: &str, message: &str) {
        warn(self.format, message, serde_json::json!({"kind": kind}));
    }

    /// Writes a text that ends with a line break, in every format.
    pub fn text(&mut self, text: &str) -> io::Result<()> {
        let text = if self.has_hints { qualified(text) } else { text.into() };
        self.writer.write_all(text.as_bytes())?;
        self.writer.flush()
    }

    /// Writes one JSON document over several lines.
    pub fn json(&mut self, value: &impl Serialize) -> io::Result<()> {
        if self.has_hints {
            return self.text(&(serde_json::to_string_pretty(value)? + "\n"));
        }
        serde_json::to_writer_pretty(&mut self.writer, value)?;
        self.text("\n")
    }

    /// Writes one JSON document on one line.
    pub fn json_line(&mut self, value: &impl Serialize) -> io::Result<()> {
        serde_json::to_writer(&mut self.writer, value)?;
        self.text("\n")
    }

    /// Redraws the screen with a text, cut to the terminal's height. Without a terminal, writes an empty line and the
    /// whole text.
    pub fn redraw(&mut self, text: &str, is_first: bool) -> io::Result<()> {
        if !self.is_terminal {
            let gap = if is_first { "" } else { "\n" };
            return self.text(&format!("{gap}{text}"));
        }
        let rows = tcgetwinsize(io::stdout()).map_or(0, |size| usize::from(size.ws_row));
        let max_rows = if rows > 1 { rows - 1 } else { usize::MAX };
        // Lines are replaced one by one: a screen that is cleared first flickers.
        let lines: String = text.lines().take(max_rows).flat_map(|line| [line, CLEAR_LINE]).collect();
        self.text(&format!("{CURSOR_HOME}{lines}{CLEAR_REST}"))
    }
}

/// Warns on standard error. JSON output has `fields` beside the message.
pub fn warn(format: Format, message: &str, mut fields: serde_json::Value) {
    let message = qualified(message);
    fields["message"] = message.as_ref().into();
    let line = match format {
        Format::Table => format!("warning: {message}"),
        Format::Json => serde_json::json!({"warning": fields}).to_string(),
    };
    // A closed standard error does not fail the command.
    let _ = io::stderr().write_all(format!("{line}\n").as_bytes());
}

/// Text styling, with colour on or off.
#[derive(Debug, Clone, Copy)]
pub struct Paint {
    on: bool,
}

impl Paint {
    /// No colour.
    #[cfg(test)]
    pub const NONE: Self = Self { on: false };

    pub fn new(color: Color, terminal: bool, no_color: bool) -> Self {
        let on = match color {
            Color::Always => true,
            Color::Never => false,
            Color::Auto => terminal && !no_color,
        };
        Self { on }
    }

    pub fn text(self, text: impl Display, tone: Tone) -> String {
        match tone.color() {
            Some(color) if self.on => text.color(color).to_string(),
            _ => text.to_string(),
        }
    }

    pub fn bold(self, text: impl Display) -> String {
        if self.on { text.bold().to_string() } else { text.to_string() }
    }

    /// A cell of a table. Control characters are escaped.
    pub fn cell(self, text: impl Display, tone: Tone) -> Cell {
        let cell = Cell::new(escape(&text.to_string()));
        match tone {
            _ if !self.on => cell,
            Tone::Plain => cell,
            Tone::Good => cell.fg(comfy_table::Color::Green),
            Tone::Warning => cell.fg(comfy_table::Color::Yellow),
            Tone::Bad => cell.fg(comfy_table::Color::Red),
        }
    }

    /// Returns a cell without colour.
    pub fn plain_cell(self, text: impl Display) -> Cell {
        self.cell(text, Tone::Plain)
    }

    /// Returns a cell with the name of a state, in the colour of that state.
    pub fn state_cell(self, state: &str) -> Cell {
        self.cell(state, Tone::of_state(state))
    }

    /// Renders a table whose cells have no colour.
    pub fn plain_table<T: Display, const N: usize>(
        self,
        header: [&str; N],
        rows: impl Iterator<Item = [T; N]>,
    ) -> String {
        render_table(self.table(header).add_rows(rows.map(|row| row.map(|text| self.plain_cell(text)))))
    }

    /// Returns a table without borders, so that its output can be cut and searched. Its width is not limited.
    pub fn table<'a>(self, header: impl IntoIterator<Item = &'a str>) -> Table {
        let mut table = Table::new();
        table.load_style(presets::NOTHING).set_content_arrangement(ContentArrangement::Disabled);
        if self.on {
            table.enforce_styling();
        } else {
            table.force_no_tty();
        }
        table.set_header(header);
        for column in table.column_iter_mut() {
            column.set_padding((0, 2));
        }
        table
    }
}

/// Severity of a status, which selects its colour.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Tone {
    /// Neutral.
    Plain,
    /// Healthy.
    Good,
    /// In progress.
    Warning,
    /// Faulty.
    Bad,
}

impl Tone {
    fn color(self) -> Option<AnsiColors> {
        match self {
            Self::Plain => None,
            Self::Good => Some(AnsiColors::Green),
            Self::Warning => Some(AnsiColors::Yellow),
            Self::Bad => Some(AnsiColors::Red),
        }
    }

    /// Returns the tone for the name of a state.
    pub fn of_state(state: &str) -> Self {
        match state {
            "stable" | "up" | "member" | "yes" | "ready" | "recovered" => Self::Good,
            "installed" | "transition" | "forming" | "reset" | "greeted" | "leaving" => Self::Warning,
            "waiting" | "waiting for lock" | "starting" | "stopping" | "backoff" | "frozen" | "degraded" => {
                Self::Warning
            }
            "down" | "evicted" | "no" | "failed" | "blocked" | "unplaced" => Self::Bad,
            _ => Self::Plain,
        }
    }
}

/// Renders a finished table as text.
pub fn render_table(table: &Table) -> String {
    table.trim_fmt() + "\n"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn colour_follows_flag_terminal_and_no_color() {
        for (color, terminal, no_color, on) in [
            (Color::Auto, true, false, true),
            (Color::Auto, true, true, false),
            (Color::Auto, false, false, false),
            (Color::Always, false, true, true),
            (Color::Never, true, false, false),
        ] {
            assert_eq!(Paint::new(color, terminal, no_color).on, on);
        }
        assert_eq!(Paint { on: true }.text("up", Tone::Good), "\u{1b}[32mup\u{1b}[39m");
        assert_eq!(Paint::NONE.text("up", Tone::Good), "up");
    }

    #[test]
    fn tables_are_plain_columns() {
        let mut table = Paint::NONE.table(["NODE", "STATE"]);
        table.add_row([Paint::NONE.cell("n1\u{7}", Tone::Plain), Paint::NONE.cell("up", Tone::Good)]);
        assert_eq!(render_table(&table), "NODE     STATE\nn1\\u{7}  up\n");
    }
}
