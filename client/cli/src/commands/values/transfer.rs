//! `quorate value export` and `import`. Neither keeps more than one page of values in memory.

use std::fs::File;
use std::io::{self, Seek};
use std::path::Path;
use std::pin::pin;
use std::time::Duration;

use futures_util::TryStreamExt;
use quorate::{Client, retry_at_limit, v1};
use tokio::io::AsyncWriteExt;

use crate::app::App;
use crate::args::values::{ExportArgs, ImportArgs};
use crate::commands::once;
use crate::export::{MAX_VALUE_BYTES, Reader, Record, copy_as_utf8};
use crate::failure::Failure;
use crate::formatting::plural;
use crate::json::TransferSummary;
use crate::risk::{self, Risk};
use crate::{edits, files};

/// Time for which a transaction retries at a limit.
const LIMIT_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum number of edits in a transaction.
const MAX_EDITS: usize = 128;

pub async fn export(mut app: App, args: ExportArgs) -> Result<(), Failure> {
    if files::is_stdio(&args.file) {
        return write(&app, &args, &files::private_stdout()?).await.map(drop);
    }
    let summary = files::create(&args.file, args.force, async |file| write(&app, &args, file).await).await?;
    let (values, revision) = (plural(summary.value_count, "value"), summary.revision.unwrap_or_default());
    app.report(&summary, &format!("{values} of revision {revision} written to {}", args.file.display()))
}

async fn write(app: &App, args: &ExportArgs, file: &File) -> Result<TransferSummary, Failure> {
    // A slow pipe must not keep the connection from answering the agent's pings.
    let mut file = tokio::fs::File::from_std(file.try_clone()?);
    let (range, mut out, mut summary) = (args.selection.range(), Vec::new(), TransferSummary::default());
    let read = &args.selection.read;
    let mut pages = pin!(app.client.value_pages(&range, read.options()));
    while let Some(page) = pages.try_next().await.map_err(|error| Failure::of_read(error, read.local))? {
        if summary.revision.is_none() {
            let header = page.header.unwrap_or_default();
            let hidden = header.filtered.then(|| Risk {
                kind: "filtered",
                text: "the access rules hide some paths with this prefix from you, and an export lacks them".to_owned(),
                flag: "--allow-incomplete",
                is_accepted: args.allow_incomplete,
            });
            risk::check(&app.out, "nothing was exported", hidden)?;
            summary.revision = Some(header.revision);
            Record::header(header.revision).write(&mut out)?;
        }
        summary.value_count += page.values.len();
        page.values.into_iter().try_for_each(|value| Record::value(value).write(&mut out))?;
        file.write_all(&out).await?;
        out.clear();
    }
    Record::trailer(summary.value_count).write(&mut out)?;
    file.write_all(&out).await?;
    file.flush().await?;
    Ok(summary)
}

pub async fn import(mut app: App, args: ImportArgs) -> Result<(), Failure> {
    let file = temporary_copy(&args.file).map_err(|cause| files::unusable(&args.file, cause))?;
    let ImportCounts { total, leased, jobs } =
        count_values(&file).map_err(|cause| files::unusable(&args.file, cause))?;
    let leases = (leased > 0).then(|| Risk {
        kind: "leases",
        text: format!("leases are not imported, so {} will no longer expire", plural(leased, "value")),
        flag: "--drop-leases",
        is_accepted: args.drop_leases,
    });
    let jobs = (jobs > 0).then(|| Risk {
        kind: "once",
        text: format!("{} of `once` will count as done in the current period", plural(jobs, "job")),
        flag: "--mark-jobs-done",
        is_accepted: args.mark_jobs_done,
    });
    risk::check(&app.out, "nothing was imported", leases.into_iter().chain(jobs))?;
    let values = plural(total, "value");
    if args.dry_run {
        let report = TransferSummary { value_count: total, revision: None };
        return app.report(&report, &format!("{values} can be imported; nothing was changed"));
    }
    let mut summary = TransferSummary::default();
    match store(&app.client, &file, &mut summary).await {
        Ok(()) => app.report(&summary, &format!("{values} imported")),
        Err(Failure::Call(error)) if summary.value_count > 0 => {
            let summary = format!("the import stopped after {} of {values}, and can be repeated", summary.value_count);
            Err(Failure::Partial { done: summary.into(), error })
        }
        Err(failure) => Err(failure),
    }
}

/// Copies the file, because it may be a pipe, or may change between its check and its use.
fn temporary_copy(path: &Path) -> io::Result<File> {
    files::temporary(|copy| copy_as_utf8(files::open(path)?, copy))
}

fn reader(mut file: &File) -> Result<Reader<&File>, String> {
    file.rewind().map_err(|error| error.to_string())?;
    Reader::new(file)
}

/// Returns the next value to import. The marker of an unfinished job would make `once --retry` repeat the job.
fn next_value(reader: &mut Reader<&File>) -> Result<Option<v1::Value>, String> {
    loop {
        match reader.next()? {
            Some(value) if once::is_record(&value.path) && value.path.ends_with(once::MARKER_SUFFIX) => {}
            value => return Ok(value),
        }
    }
}

/// The numbers of values to import.
#[derive(Default)]
struct ImportCounts {
    total: usize,
    leased: usize,
    /// Records of `quorate once`.
    jobs: usize,
}

fn count_values(file: &File) -> Result<ImportCounts, String> {
    let (mut reader, mut counts) = (reader(file)?, ImportCounts::default());
    while let Some(value) = next_value(&mut reader)? {
        counts.total += 1;
        counts.leased += usize::from(value.lease_id != 0);
        counts.jobs += usize::from(once::is_record(&value.path));
    }
    Ok(counts)
}

async fn store(client: &Client, file: &File, summary: &mut TransferSummary) -> Result<(), Failure> {
    let mut reader = reader(file).map_err(io::Error::other)?;
    let mut next = next_value(&mut reader).map_err(io::Error::other)?;
    while next.is_some() {
        let (mut edits, mut free_bytes) = (Vec::new(), MAX_VALUE_BYTES);
        while let Some(value) = next.take_if(|value| edits.len() < MAX_EDITS && value.value.len() <= free_bytes) {
            free_bytes -= value.value.len();
            edits.push(edits::put(value.path, value.value));
            next = next_value(&mut reader).map_err(io::Error::other)?;
        }
        let value_count = summary.value_count + edits.len();
        let request = v1::ChangeValuesRequest { edits, ..<_>::default() };
        let response = retry_at_limit(LIMIT_TIMEOUT, || client.change_values(request.clone())).await?;
        *summary = TransferSummary { value_count, revision: Some(response.revision) };
    }
    Ok(())
}
