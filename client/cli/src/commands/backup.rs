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
const MAX_STARTS: usize = 3;

/// A backup that was written.
struct Written {
    bytes: u64,
    /// The summary, if the backup is stale.
    stale: Option<Summary>,
}

pub async fn run(mut app: App, args: BackupArgs) -> Result<(), Failure> {
    if files::is_standard(&args.file) {
        return copy(app.client.read_backup().await?, &files::private_stdout()?, &app.out).await.map(drop);
    }
    let fill = async |file: &File| {
        let written = fetch(&app.client, file, &app.out).await?;
        written.stale.iter().try_for_each(|stale| check_replacement(&args.file, stale))?;
        Ok(written)
    };
    let written = files::create(&args.file, args.force, fill).await?;
    let done = json::BackupFile {
        file: args.file.display().to_string(),
        bytes: written.bytes,
        stale: written.stale.is_some(),
    };
    app.report(&done, &format!("{} bytes written to {}", done.bytes, done.file))
}

/// Prevents a stale backup from replacing a backup that may have later changes.
fn check_replacement(path: &Path, stale: &Summary) -> Result<(), Failure> {
    match File::open(path).ok().and_then(|file| quorate_backup::verify(file).ok()) {
        Some(old) if !old.stale || old.epoch > stale.epoch || old.revision > stale.revision => {
            Err(Failure::Usage(format!(
                "{} is kept, since it may have later changes than this stale backup: give another file",
                path.display()
            )))
        }
        _ => Ok(()),
    }
}

/// Checks a file without an agent.
pub fn verify(mut out: Output, path: &Path) -> Result<(), Failure> {
    let file = files::open(path).map_err(|why| unusable(path, why))?;
    let summary = quorate_backup::verify(file).map_err(|why| unusable(path, why))?;
    if summary.stale {
        out.warn("stale_backup", text::STALE);
    }
    if summary.value_count.is_none() {
        out.warn("values_kept", text::NO_VALUES_WARNING);
    }
    let verified = json::VerifiedBackup::from(summary);
    Ok(out.show(&verified, |_| text::verified(&verified))?)
}

async fn fetch(client: &Client, mut file: &File, out: &Output) -> Result<Written, Failure> {
    let mut starts = 1;
    loop {
        match copy(client.read_backup().await?, file, out).await {
            Err(Failure::Call(Error::Unavailable { .. })) if starts < MAX_STARTS => {
                starts += 1;
                file.set_len(0)?;
                file.rewind()?;
            }
            written => return written,
        }
    }
}

/// Writes and checks chunks as they arrive.
async fn copy(mut from: BackupReader, to: &File, out: &Output) -> Result<Written, Failure> {
    // A slow pipe must not keep the connection from answering the agent's pings.
    let mut to = tokio::fs::File::from_std(to.try_clone()?);
    let mut decoder = Ok(Decoder::default());
    while let Some(piece) = from.next().await? {
        to.write_all(&piece).await?;
        decoder = decoder.and_then(|decoder| check(decoder, &piece));
        to.flush().await?;
    }
    let stale = match decoder.and_then(Decoder::finish) {
        Ok(summary) => summary.stale.then_some(summary),
        Err(why @ FormatError::Newer { .. }) => {
            out.warn("unverified", &format!("the backup was not verified: {why}"));
            None
        }
        Err(why) => return Err(Failure::BadBackup(why)),
    };
    if stale.is_some() {
        out.warn("stale_backup", text::STALE);
    }
    Ok(Written { bytes: from.total_bytes(), stale })
}

fn check(mut decoder: Decoder, piece: &[u8]) -> Result<Decoder, FormatError> {
    decoder.push(piece);
    while decoder.next_part()?.is_some() {}
    Ok(decoder)
}
