//! The terminal while the live table has it. Its settings are restored however the command ends.

use console::{Key, Term, truncate_str};
use pintle_command::errln;
use pintle_command::failure::Failure;
use rustix::termios::{OptionalActions, Termios, tcgetattr, tcsetattr};
use std::io::{self, IsTerminal, stdin};
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::mpsc;

/// Switches to the alternate screen, and hides the cursor.
const ENTER: &str = "\x1b[?1049h\x1b[?25l";
const LEAVE: &str = "\x1b[?25h\x1b[?1049l";

const KEYS_BUFFERED: usize = 16;

/// Whether somebody can see a live table, and end it.
pub(super) fn is_available() -> bool {
    stdin().is_terminal() && io::stdout().is_terminal() && !console::is_dumb()
}

#[derive(Debug)]
pub(super) enum Input {
    Key(Key),
    Resized,
    Quit,
}

#[derive(Debug)]
pub(super) struct Screen {
    term: Term,
    original: Termios,
    /// Closed by a key that ends the command.
    keys: mpsc::Receiver<Key>,
    resized: Signal,
    interrupted: Signal,
    terminated: Signal,
}

impl Screen {
    pub(super) fn open() -> Result<Screen, Failure> {
        let (sender, keys) = mpsc::channel(KEYS_BUFFERED);
        let screen = Screen {
            term: Term::buffered_stdout(),
            original: tcgetattr(stdin()).map_err(|error| failure(error.into()))?,
            keys,
            resized: signal(SignalKind::window_change()).map_err(failure)?,
            interrupted: signal(SignalKind::interrupt()).map_err(failure)?,
            terminated: signal(SignalKind::terminate()).map_err(failure)?,
        };
        screen.term.write_str(ENTER).map_err(failure)?;

        // Not a blocking task of the runtime, which would wait for one more key at its end.
        std::thread::Builder::new().spawn(move || read_keys(&sender)).map_err(failure)?;
        Ok(screen)
    }

    /// Width and height, in characters.
    pub(super) fn size(&self) -> (usize, usize) {
        let (height, width) = self.term.size();
        (width.into(), height.into())
    }

    /// Replaces the content. Lines are overwritten one by one, which does not flicker.
    pub(super) fn draw(&self, lines: &[String]) -> Result<(), Failure> {
        let (width, height) = self.size();
        let draw = || {
            for row in 0..height {
                let line = lines.get(row).map_or("", String::as_str);
                self.term.move_cursor_to(0, row)?;
                self.term.clear_line()?;
                self.term.write_str(&truncate_str(line, width, "…"))?;
            }
            self.term.flush()
        };
        draw().map_err(failure)
    }

    pub(super) async fn next_input(&mut self) -> Input {
        tokio::select! {
            key = self.keys.recv() => key.map_or(Input::Quit, Input::Key),
            _ = self.resized.recv() => Input::Resized,
            _ = self.interrupted.recv() => Input::Quit,
            _ = self.terminated.recv() => Input::Quit,
        }
    }
}

impl Drop for Screen {
    fn drop(&mut self) {
        let left = self.term.write_str(LEAVE).and_then(|()| self.term.flush());
        // After a signal, the thread still waits for a key in raw mode.
        let restored = tcsetattr(stdin(), OptionalActions::Now, &self.original).map_err(io::Error::from);
        if let Err(error) = left.and(restored) {
            errln!("warning: can't restore the terminal: {error}");
        }
    }
}

/// Ends with a key that ends the command, or when the terminal is gone.
fn read_keys(keys: &mpsc::Sender<Key>) {
    let term = Term::stdout();
    while let Ok(key) = term.read_key_raw() {
        let is_quit = matches!(key, Key::Char('q') | Key::CtrlC);
        if is_quit || keys.blocking_send(key).is_err() {
            return;
        }
    }
}

fn failure(source: io::Error) -> Failure {
    Failure::System { what: "can't use the terminal", source }
}
