//! `quorate backup`: writes and checks a backup in chunks, because a backup can be larger than the machine's memory.

use std::fs::File;
use std::io::Seek;
use std::path::Path;

use quorate::{BackupOptions, BackupReader, Error, Reason};
use quorate_backup::{Decoder, Error as FormatError, Summary};
use tokio::io::AsyncWriteExt;

use crate::app::App;
use crate::args::{BackupArgs, GapArgs};
use crate::failure::Failure;
use crate::files::{self, unusable};
use crate::json;
use crate::output::Output;
use crate::risk::{self, Risk};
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
        return copy_chunks(&app, &args.gaps, begin(&app, &args.gaps).await?, &files::private_stdout()?)
            .await
            .map(drop);
    }
    let fill = async |file: &File| {
        let backup = download(&app, &args.gaps, file).await?;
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
pub fn verify(mut out: Output, args: &BackupArgs) -> Result<(), Failure> {
    let file = files::open(&args.file).map_err(|error| unusable(&args.file, error))?;
    let summary = quorate_backup::verify(file).map_err(|error| unusable(&args.file, error))?;
    let risks = risks(Ok(&summary), &args.gaps);
    let verified = json::VerifiedBackup::from(summary);
    let shown = out.show(&verified, |_| text::verify_result(&verified));
    // A closed pipe counts as a success, so it must not hide the verdict.
    risk::check(&out, "the file is undamaged, but may lack data", risks)?;
    Ok(shown?)
}

/// Returns the ways in which a backup may lack data, given its summary or the reason why it has none.
pub fn risks(summary: Result<&Summary, &FormatError>, gaps: &GapArgs) -> Vec<Risk> {
    let summary = match summary {
        Ok(summary) => summary,
        Err(error) => {
            let text = format!("the backup cannot be verified: {error}");
            return vec![Risk {
                kind: "unverified",
                text,
                flag: "--allow-unverified",
                is_accepted: gaps.allow_unverified,
            }];
        }
    };
    let (stale, incomplete) = (("--allow-stale", gaps.allow_stale), ("--allow-incomplete", gaps.allow_incomplete));
    let all = [
        (summary.stale, "stale_backup", text::STALE_RISK, stale),
        (summary.etcd_copy_incomplete, "etcd_copy_incomplete", text::INCOMPLETE_COPY_RISK, incomplete),
        (summary.value_count.is_none(), "values_kept", text::NO_VALUES_RISK, incomplete),
    ];
    let present = all.into_iter().filter(|(is_present, ..)| *is_present);
    present
        .map(|(_, kind, text, (flag, is_accepted))| Risk { kind, text: text.to_owned(), flag, is_accepted })
        .collect()
}

async fn download(app: &App, gaps: &GapArgs, mut file: &File) -> Result<WrittenBackup, Failure> {
    let mut attempts = 1;
    loop {
        match copy_chunks(app, gaps, begin(app, gaps).await?, file).await {
            Err(Failure::Call(Error::Unavailable { .. })) if attempts < MAX_ATTEMPTS => {
                attempts += 1;
                file.set_len(0)?;
                file.rewind()?;
            }
            result => return result,
        }
    }
}

async fn begin(app: &App, gaps: &GapArgs) -> Result<BackupReader, Failure> {
    app.client.read_backup_with(BackupOptions::new().allow_stale(gaps.allow_stale)).await.map_err(|error| {
        if gaps.allow_stale || error.reason() != Some(&Reason::Stale) {
            return error.into();
        }
        let advice = "give the endpoint of a voter with quorum, or add --allow-stale for a backup that may lack confirmed changes";
        Failure::Advised { error, advice }
    })
}

/// Writes and checks chunks as they arrive.
async fn copy_chunks(
    app: &App,
    gaps: &GapArgs,
    mut reader: BackupReader,
    file: &File,
) -> Result<WrittenBackup, Failure> {
    // A slow pipe must not keep the connection from answering the agent's pings.
    let mut file = tokio::fs::File::from_std(file.try_clone()?);
    let mut decoder = Ok(Decoder::default());
    while let Some(chunk) = reader.next().await? {
        file.write_all(&chunk).await?;
        decoder = decoder.and_then(|decoder| check_chunk(decoder, &chunk));
        file.flush().await?;
    }
    let summary = match decoder.and_then(Decoder::finish) {
        summary @ (Ok(_) | Err(FormatError::Newer { .. })) => summary,
        Err(error) => return Err(Failure::BadBackup(error)),
    };
    risk::check(&app.out, "no backup was made", risks(summary.as_ref(), gaps))?;
    Ok(WrittenBackup { bytes: reader.total_bytes(), summary: summary.ok() })
}

fn check_chunk(mut decoder: Decoder, chunk: &[u8]) -> Result<Decoder, FormatError> {
    decoder.push(chunk);
    while decoder.next_part()?.is_some() {}
    Ok(decoder)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn later_format_is_accepted_only_by_its_own_flag() {
        for allow_unverified in [false, true] {
            let gaps = GapArgs { allow_stale: true, allow_incomplete: true, allow_unverified };
            let risks = risks(Err(&FormatError::Newer { found: 9, supported: 1 }), &gaps);
            assert!(matches!(&risks[..], [risk] if risk.is_accepted == allow_unverified));
        }
    }
}
