//! Reads single key presses from the terminal, for full-screen commands.

use std::io::{self, Read};

use rustix::process::getpgrp;
use rustix::termios::{LocalModes, OptionalActions, Termios, tcgetattr, tcgetpgrp, tcsetattr};
use tokio::sync::oneshot;

/// The terminal on standard input, without line buffering and echo. Dropping this value restores the terminal's
/// settings.
pub struct Keyboard(Option<Termios>);

impl Keyboard {
    /// Takes control of the terminal, unless there is none or this program runs in the background.
    pub fn open() -> Self {
        let original = tcgetattr(io::stdin()).ok().filter(|_| tcgetpgrp(io::stdin()) == Ok(getpgrp()));
        Self(original.filter(|original| {
            let mut settings = original.clone();
            settings.local_modes -= LocalModes::ICANON | LocalModes::ECHO;
            tcsetattr(io::stdin(), OptionalActions::Now, &settings).is_ok()
        }))
    }

    /// Waits until the user types `q`.
    pub async fn wait_for_quit(&mut self) {
        if self.0.is_some() {
            let (sender, receiver) = oneshot::channel();
            // A blocking task would keep the program from ending.
            std::thread::spawn(move || {
                sender.send(io::stdin().lock().bytes().map_while(Result::ok).any(|key| key == b'q'))
            });
            if receiver.await == Ok(true) {
                return;
            }
        }
        std::future::pending().await
    }
}

impl Drop for Keyboard {
    fn drop(&mut self) {
        if let Some(original) = &self.0 {
            // The terminal may be gone.
            let _ = tcsetattr(io::stdin(), OptionalActions::Now, original);
        }
    }
}
