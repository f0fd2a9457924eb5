//! The live table: asks the servers again and again, and follows the keys meanwhile.

use super::args::{Choice, Field, View, Window, name};
use super::cluster::{Cluster, Reading};
use super::rows::Rows;
use super::screen::{Input, Screen};
use super::table::Table;
use crate::api_client::ApiError;
use clap::ValueEnum;
use console::{Key, style};
use pintle_command::failure::Failure;
use pintle_command::terminal::printable;
use std::pin::pin;
use std::time::Duration;
use tokio::time::sleep;

const CLIENTS_INTERVAL: Duration = Duration::from_secs(2);
/// Longer, because the server scans all objects.
const STORAGE_INTERVAL: Duration = Duration::from_secs(10);

const WARNINGS_MAX: usize = 5;

const CLIENTS_KEYS: &str = "q quit   tab view   w window   s sort   u a v r user, agent, verb, resource";
const STORAGE_KEYS: &str = "q quit   tab view   w window   s sort";

/// `None` until the servers have responded to the current query.
type Latest = Option<Result<Reading, ApiError>>;

pub(super) async fn run(mut cluster: Cluster, mut choice: Choice, first: Reading) -> Result<(), Failure> {
    let mut screen = Screen::open()?;
    let mut latest: Latest = Some(Ok(first));
    loop {
        let query = choice.query();
        let delay = match latest {
            None => Duration::ZERO,
            Some(_) if query.is_storage => STORAGE_INTERVAL,
            Some(_) => CLIENTS_INTERVAL,
        };
        let mut next = pin!(async {
            sleep(delay).await;
            cluster.read(query).await
        });

        latest = loop {
            let (width, height) = screen.size();
            screen.draw(&lines(&choice, &latest, width, height))?;

            tokio::select! {
                reading = &mut next => break Some(reading),
                input = screen.next_input() => match input {
                    Input::Key(key) => press(&mut choice, &key),
                    Input::Resized => {}
                    Input::Quit => return Ok(()),
                },
            }
            if choice.query() != query {
                break None;
            }
        };
    }
}

fn press(choice: &mut Choice, key: &Key) {
    match key {
        Key::Tab => {
            choice.view = next(View::value_variants(), choice.view);
            // The next view has other columns.
            choice.sort = None;
        }
        Key::Char('w') => choice.window = next(Window::value_variants(), choice.window),
        Key::Char('s') => choice.sort = Some(next(choice.view.columns(), choice.sort_column())),
        Key::Char('u') => toggle(&mut choice.by, Field::User),
        Key::Char('a') => toggle(&mut choice.by, Field::Agent),
        Key::Char('v') => toggle(&mut choice.by, Field::Verb),
        Key::Char('r') => toggle(&mut choice.by, Field::Resource),
        _ => {}
    }
}

/// The next of `all` values, and after the last one the first.
fn next<T: Copy + PartialEq>(all: &[T], current: T) -> T {
    let position = all.iter().position(|value| *value == current).unwrap_or_default();
    all[(position + 1) % all.len()]
}

fn toggle(fields: &mut Vec<Field>, field: Field) {
    if fields.contains(&field) {
        fields.retain(|other| *other != field);
    } else {
        fields.push(field);
    }
}

/// All lines of the screen.
fn lines(choice: &Choice, latest: &Latest, width: usize, height: usize) -> Vec<String> {
    let warning = |text: &str| style(printable(text)).yellow().to_string();
    let above_keys = height.saturating_sub(1);

    let mut lines = vec![tabs(choice.view)];
    match latest {
        None => lines.push("Asking the API servers...".to_owned()),
        Some(Err(error)) => lines.push(warning(&format!("retrying: {error}"))),
        Some(Ok(reading)) => {
            lines.push(summary(choice, reading));
            lines.extend(reading.warnings(choice.view).iter().take(WARNINGS_MAX).map(|text| warning(text)));
            lines.push(String::new());

            let mut table = Table::new(&Rows::new(&reading.data, choice), choice);
            table.fit(width, above_keys.saturating_sub(lines.len()));
            let mut rows = table.lines().into_iter();
            lines.extend(rows.next().map(|headers| style(headers).bold().to_string()));
            lines.extend(rows);
        }
    }

    lines.resize(above_keys, String::new());
    let keys = if choice.view == View::Clients { CLIENTS_KEYS } else { STORAGE_KEYS };
    lines.push(style(keys).dim().to_string());
    lines
}

fn tabs(current: View) -> String {
    let tab = |view: &View| {
        if *view == current {
            style(format!("[{}]", name(view))).bold().to_string()
        } else {
            format!(" {} ", name(view))
        }
    };
    View::value_variants().iter().map(tab).collect::<Vec<_>>().join(" ")
}

fn summary(choice: &Choice, reading: &Reading) -> String {
    let window = name(&choice.window);
    let column = name(&choice.sort_column());
    if choice.view != View::Clients {
        return format!("Writes of the last {window}, sorted by {column}");
    }

    let count = reading.servers.len();
    let plural = if count == 1 { "" } else { "s" };
    let servers = printable(&reading.servers.join(", "));
    format!("Last {window}, sorted by {column}, on {count} API server{plural}: {servers}")
}

#[cfg(test)]
mod tests {
    use super::super::args::Column;
    use super::super::cluster::Data;
    use super::*;

    #[test]
    fn keys_cycle_through_values_and_toggle_fields() {
        let mut choice = Choice::parse("--by user --window 5m --sort denied");
        for key in [Key::Tab, Key::Char('w'), Key::Char('s'), Key::Char('v'), Key::Char('u')] {
            press(&mut choice, &key);
        }

        assert_eq!(choice.view, View::Resources);
        assert_eq!(choice.window, Window::TenSeconds);
        assert_eq!(choice.sort_column(), Column::Objects);
        assert_eq!(choice.by, [Field::Verb]);
    }

    #[test]
    fn lines_fill_a_screen_of_any_size() {
        let reading = Reading { data: Data::Clients(Vec::new()), servers: Vec::new(), missing: Vec::new() };
        let latest = Some(Ok(reading));

        for size in [1, 2, 3, 4, 80] {
            let lines = lines(&Choice::parse(""), &latest, size, size);
            assert_eq!(lines.len(), size);
            assert!(lines[size - 1].contains("q quit"));
        }
    }
}
