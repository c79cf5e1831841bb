//! The runner as a standalone program for tests, and a notification tool for test services.
//!
//! Without arguments it is the runner; `notify TEXT` sends a datagram to `NOTIFY_SOCKET`, `say TEXT` waits until it is read, too.

use std::{env, io, os::unix::net::UnixDatagram, process::ExitCode};

fn main() -> ExitCode {
    let mut arguments = env::args().skip(1);
    match (arguments.next().as_deref(), arguments.next()) {
        (None, _) => quorate_processes::runner::main(),
        (Some("notify"), Some(text)) => exit_code(notify(&text)),
        (Some("say"), Some(text)) => exit_code(quorate_processes::notify(&text)),
        _ => ExitCode::FAILURE,
    }
}

fn exit_code(result: io::Result<()>) -> ExitCode {
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("cannot notify: {error}");
            ExitCode::FAILURE
        }
    }
}

fn notify(text: &str) -> io::Result<()> {
    let socket = env::var_os("NOTIFY_SOCKET").ok_or(io::ErrorKind::NotFound)?;
    UnixDatagram::unbound()?.send_to(text.as_bytes(), socket)?;
    Ok(())
}
