//! `quorate restore`: sends a backup in chunks, because a backup can be larger than the machine's memory.

use std::fs::File;
use std::future::pending;
use std::io::{self, Read};
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use futures_util::{Stream, StreamExt, stream};
use quorate::v1;
use quorate_backup::Error as FormatError;
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};
use tokio::task::spawn_blocking;

use crate::app::App;
use crate::args::RestoreArgs;
use crate::confirm::confirm;
use crate::failure::Failure;
use crate::files::{self, unusable};
use crate::risk::{self, Risk};
use crate::text::{backup as text, history};
use crate::{json, progress};

/// Maximum size of a backup file, in bytes.
const MAX_BACKUP_BYTES: u64 = 3 * 1024 * 1024 * 1024;
/// Size of one chunk, in bytes.
const CHUNK_BYTES: usize = 256 * 1024;

pub async fn run(mut app: App, args: RestoreArgs) -> Result<(), Failure> {
    let file = Arc::new(open(&args.file).map_err(|error| unusable(&args.file, error))?);
    let verification = quorate_backup::verify(&*file);
    // The agent's check takes precedence: the agent may know a later format, and its refusal has a machine-readable
    // reason.
    let mut response = send(&app, &file, &args, true).await?;
    let mut risks = match verification {
        Ok(_) | Err(FormatError::Newer { .. }) => super::backup::risks(verification.as_ref(), &args.gaps),
        Err(error @ FormatError::Damaged(_)) => return Err(unusable(&args.file, error)),
        Err(_) => Vec::new(),
    };
    risks.extend(response.voter_policy_differs.then(|| Risk {
        kind: "voter_policy_differs",
        text: text::VOTER_POLICY_RISK.to_owned(),
        flag: "--allow-voter-change",
        is_accepted: args.allow_voter_change,
    }));
    risks.extend(response.has_etcd_clients.then(|| Risk {
        kind: "etcd_leases",
        text: text::ETCD_RISK.to_owned(),
        flag: "--allow-etcd-rollback",
        is_accepted: args.allow_etcd_rollback,
    }));
    risk::check(&app.out, "nothing was restored", risks)?;
    for service in &response.disabled_services {
        app.out.warn("service_disabled", &text::disabled_warning(service));
    }
    if response.disabled_key_count > 0 {
        let text = "the access keys of the backup are disabled, since some may have been revoked after it: see \
                    `quorate access key list`, and run `quorate access key enable ID` for those that you still trust";
        app.out.warn("keys_disabled", text);
    }
    if !args.dry_run {
        confirm(&history::restore_prompt(&response), args.yes)?;
        response = send(&app, &file, &args, false).await?;
    }
    app.report_with(&json::RestoreOutput::new(&response, !args.dry_run), |_| {
        history::restore_result(&response, !args.dry_run)
    })
}

/// Opens a backup for repeated reading. Input from a pipe is copied to an unnamed temporary file.
fn open(path: &Path) -> io::Result<File> {
    let mut file = files::open(path)?;
    if files::is_stdio(path) || !file.metadata()?.is_file() {
        file = files::temporary(|copy| io::copy(&mut file.take(MAX_BACKUP_BYTES + 1), copy).map(drop))?;
    }
    if file.metadata()?.len() > MAX_BACKUP_BYTES {
        return Err(io::Error::other(format!(
            "the file has more than {MAX_BACKUP_BYTES} bytes, so it is not a backup"
        )));
    }
    Ok(file)
}

async fn send(app: &App, file: &Arc<File>, args: &RestoreArgs, dry_run: bool) -> Result<v1::RestoreResponse, Failure> {
    let (errors, mut error) = unbounded_channel();
    let (sent, total) = (Arc::new(AtomicU64::new(0)), file.metadata()?.len());
    let chunks = || {
        let sent = Arc::clone(&sent);
        sent.store(0, Ordering::Relaxed);
        chunks(Arc::clone(file), errors.clone())
            .inspect(move |chunk| _ = sent.fetch_add(chunk.len() as u64, Ordering::Relaxed))
    };
    let verb = if dry_run { "checked" } else { "sent" };
    let line = || format!("{} of {} MiB {verb}", sent.load(Ordering::Relaxed) >> 20, total >> 20);
    let restore = app.client.restore_from(chunks, args.from_cluster.as_deref(), dry_run);
    tokio::select! {
        response = progress::show(app, restore, line) => Ok(response?),
        Some(error) = error.recv() => Err(unusable(&args.file, error)),
    }
}

/// Streams the file in chunks. After an error the stream does not end, because the agent would take a part of the file
/// for the whole.
fn chunks(file: Arc<File>, errors: UnboundedSender<io::Error>) -> impl Stream<Item = Vec<u8>> + Send + 'static {
    stream::unfold((file, errors, 0), |(file, errors, offset)| async move {
        let source = Arc::clone(&file);
        let read =
            spawn_blocking(move || chunk(&source, offset)).await.unwrap_or_else(|error| Err(io::Error::other(error)));
        match read {
            Ok(chunk) if chunk.is_empty() => None,
            Ok(chunk) => {
                let next = offset + chunk.len() as u64;
                Some((chunk, (file, errors, next)))
            }
            Err(error) => {
                let _ = errors.send(error);
                pending().await
            }
        }
    })
}

/// Reads the chunk at offset `offset`; empty at the end of the file.
fn chunk(file: &File, offset: u64) -> io::Result<Vec<u8>> {
    let mut chunk = vec![0; CHUNK_BYTES];
    let length = file.read_at(&mut chunk, offset)?;
    chunk.truncate(length);
    Ok(chunk)
}
