//! `quorate backup`: writes and checks a backup in chunks, because a backup can be larger than the machine's memory.

use std::fs::File;
use std::io::Seek;
use std::path::Path;

use quorate::{BackupReader, Client, Error};
use quorate_backup::{Decoder, Error as FormatError, Summary};
use tokio::io::AsyncWriteExt;

use crate::app::App;
use crate::args::BackupArgs;
use crate::failure::Failure;
use crate::files::{self, unusable};
use crate::json;
use crate::output::Output;
use crate::text::backup as text;

/// Maximum number of attempts at a backup when the connection is lost.
const MAX_ATTEMPTS: usize = 3;

/// A backup that was written.
struct WrittenBackup {
    bytes: u64,
    /// The summary; none if the format is newer than this program.
    summary: Option<Summary>,
}

pub async fn run(mut app: App, args: BackupArgs) -> Result<(), Failure> {
    if files::is_stdio(&args.file) {
        return copy_chunks(app.client.read_backup().await?, &files::private_stdout()?, &app.out).await.map(drop);
    }
    let fill = async |file: &File| {
        let backup = download(&app.client, file, &app.out).await?;
        backup.summary.iter().try_for_each(|new| check_replacement(&args.file, new))?;
        Ok(backup)
    };
    let backup = files::create(&args.file, args.force, fill).await?;
    let stale = backup.summary.is_some_and(|summary| summary.stale);
    let report = json::BackupFile { file: args.file.display().to_string(), bytes: backup.bytes, stale };
    app.report(&report, &format!("{} bytes written to {}", report.bytes, report.file))
}

/// Prevents a backup that may lack data from replacing one that may have it.
fn check_replacement(path: &Path, new: &Summary) -> Result<(), Failure> {
    if !new.stale && !new.etcd_copy_incomplete {
        return Ok(());
    }
    let is_later = |old: &Summary| {
        !old.stale || old.epoch > new.epoch || old.revision > new.revision || old.etcd_revision > new.etcd_revision
    };
    let reason = match File::open(path).ok().and_then(|file| quorate_backup::verify(file).ok()) {
        Some(old) if new.stale && is_later(&old) => "it may have later changes than this stale backup",
        Some(old) if new.etcd_copy_incomplete && !old.etcd_copy_incomplete => {
            "this backup has only a part of etcd's keys"
        }
        _ => return Ok(()),
    };
    Err(Failure::Usage(format!("{} is kept, since {reason}: give another file", path.display())))
}

/// Checks a file without an agent.
pub fn verify(mut out: Output, path: &Path) -> Result<(), Failure> {
    let file = files::open(path).map_err(|error| unusable(path, error))?;
    let summary = quorate_backup::verify(file).map_err(|error| unusable(path, error))?;
    warn_of_gaps(&out, &summary);
    if summary.value_count.is_none() {
        // The key names the effect: a restore of a backup without values keeps the cluster's values.
        out.warn("values_kept", text::NO_VALUES_WARNING);
    }
    let verified = json::VerifiedBackup::from(summary);
    Ok(out.show(&verified, |_| text::verify_result(&verified))?)
}

/// Warns of the data that a backup may lack.
pub fn warn_of_gaps(out: &Output, summary: &Summary) {
    if summary.stale {
        out.warn("stale_backup", text::STALE_WARNING);
    }
    if summary.etcd_copy_incomplete {
        out.warn("etcd_copy_incomplete", text::INCOMPLETE_COPY_WARNING);
    }
}

async fn download(client: &Client, mut file: &File, out: &Output) -> Result<WrittenBackup, Failure> {
    let mut attempts = 1;
    loop {
        match copy_chunks(client.read_backup().await?, file, out).await {
            Err(Failure::Call(Error::Unavailable { .. })) if attempts < MAX_ATTEMPTS => {
                attempts += 1;
                file.set_len(0)?;
                file.rewind()?;
            }
            result => return result,
        }
    }
}

/// Writes and checks chunks as they arrive.
async fn copy_chunks(mut reader: BackupReader, file: &File, out: &Output) -> Result<WrittenBackup, Failure> {
    // A slow pipe must not keep the connection from answering the agent's pings.
    let mut file = tokio::fs::File::from_std(file.try_clone()?);
    let mut decoder = Ok(Decoder::default());
    while let Some(chunk) = reader.next().await? {
        file.write_all(&chunk).await?;
        decoder = decoder.and_then(|decoder| check_chunk(decoder, &chunk));
        file.flush().await?;
    }
    let summary = match decoder.and_then(Decoder::finish) {
        Ok(summary) => {
            warn_of_gaps(out, &summary);
            Some(summary)
        }
        Err(error @ FormatError::Newer { .. }) => {
            out.warn("unverified", &format!("the backup was not verified: {error}"));
            None
        }
        Err(error) => return Err(Failure::BadBackup(error)),
    };
    Ok(WrittenBackup { bytes: reader.total_bytes(), summary })
}

fn check_chunk(mut decoder: Decoder, chunk: &[u8]) -> Result<Decoder, FormatError> {
    decoder.push(chunk);
    while decoder.next_part()?.is_some() {}
    Ok(decoder)
}
