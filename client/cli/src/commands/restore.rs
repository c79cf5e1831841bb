//! `quorate restore`: sends a backup in chunks, because a backup can be larger than the machine's memory.

use std::fs::File;
use std::future::pending;
use std::io::{self, Read};
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::Arc;

use futures_util::{Stream, stream};
use quorate::{Client, v1};
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};
use tokio::task::spawn_blocking;

use crate::app::App;
use crate::args::RestoreArgs;
use crate::confirm::confirm;
use crate::failure::Failure;
use crate::files::{self, unusable};
use crate::json;
use crate::text::{backup as text, history};

/// Maximum size of a backup file, in bytes.
const MOST: u64 = 3 * 1024 * 1024 * 1024;
/// Size of one chunk, in bytes.
const PIECE: usize = 256 * 1024;

pub async fn run(mut app: App, args: RestoreArgs) -> Result<(), Failure> {
    let file = Arc::new(open(&args.file).map_err(|why| unusable(&args.file, why))?);
    let checked = quorate_backup::verify(&*file);
    // The agent's check takes precedence: the agent may know a later format, and its refusal has a machine-readable
    // reason.
    let mut answer = send(&app.client, &file, &args, true).await?;
    match checked {
        Ok(summary) => {
            // Agents before 0.4.0 do not set this field.
            answer.values_kept |= summary.value_count.is_none();
            if summary.stale {
                app.out.warn("stale_backup", text::STALE);
            }
        }
        Err(why @ quorate_backup::Error::Damaged(_)) => return Err(unusable(&args.file, why)),
        Err(_) => {}
    }
    if answer.values_kept {
        app.out.warn("values_kept", text::NO_VALUES_WARNING);
    }
    if answer.voter_policy_differs {
        app.out.warn("voter_policy_differs", text::VOTER_POLICY_WARNING);
    }
    if !args.dry_run {
        confirm(&history::restore_question(&answer), args.yes)?;
        answer =
            v1::RestoreResponse { values_kept: answer.values_kept, ..send(&app.client, &file, &args, false).await? };
    }
    app.report_with(&json::Restored::new(&answer, !args.dry_run), |_| history::restored(&answer, !args.dry_run))
}

/// Opens a backup for repeated reading. Input from a pipe is copied to an unnamed temporary file.
fn open(path: &Path) -> io::Result<File> {
    let mut file = files::open(path)?;
    if files::is_standard(path) || !file.metadata()?.is_file() {
        file = files::temporary(|copy| io::copy(&mut file.take(MOST + 1), copy).map(drop))?;
    }
    if file.metadata()?.len() > MOST {
        return Err(io::Error::other(format!("the file has more than {MOST} bytes, so it is not a backup")));
    }
    Ok(file)
}

async fn send(
    client: &Client,
    file: &Arc<File>,
    args: &RestoreArgs,
    dry_run: bool,
) -> Result<v1::RestoreResponse, Failure> {
    let (unreadable, mut why) = unbounded_channel();
    let pieces = || pieces(Arc::clone(file), unreadable.clone());
    tokio::select! {
        answer = client.restore_from(pieces, args.from_cluster.as_deref(), dry_run) => Ok(answer?),
        Some(why) = why.recv() => Err(unusable(&args.file, why)),
    }
}

/// Streams the file in chunks. After an error the stream does not end, because the agent would take a part of the file
/// for the whole.
fn pieces(file: Arc<File>, unreadable: UnboundedSender<io::Error>) -> impl Stream<Item = Vec<u8>> + Send + 'static {
    stream::unfold((file, unreadable, 0), |(file, unreadable, from)| async move {
        let source = Arc::clone(&file);
        let read = spawn_blocking(move || piece(&source, from)).await.unwrap_or_else(|why| Err(io::Error::other(why)));
        match read {
            Ok(piece) if piece.is_empty() => None,
            Ok(piece) => {
                let next = from + piece.len() as u64;
                Some((piece, (file, unreadable, next)))
            }
            Err(why) => {
                let _ = unreadable.send(why);
                pending().await
            }
        }
    })
}

/// Reads the chunk at offset `from`; empty at the end of the file.
fn piece(file: &File, from: u64) -> io::Result<Vec<u8>> {
    let mut piece = vec![0; PIECE];
    let length = file.read_at(&mut piece, from)?;
    piece.truncate(length);
    Ok(piece)
}
