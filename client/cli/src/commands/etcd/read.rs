//! `quorate value get`, `list` and `count` with `--etcd`.

use quorate::v1::{ListEtcdKeysRequest, ListEtcdKeysResponse};
use quorate::{Attempt, Error, Safety};

use super::prefix_end;
use crate::app::App;
use crate::args::values::{ReadArgs, SelectionArgs};
use crate::failure::Failure;
use crate::formatting::escape;
use crate::json;
use crate::text::etcd as text;

const PAGE_SIZE: u32 = 1000;

async fn page(app: &App, request: &ListEtcdKeysRequest) -> Result<ListEtcdKeysResponse, Error> {
    let call = |attempt: Attempt| {
        let request = attempt.request(request.clone());
        async move { attempt.etcd().list_etcd_keys(request).await }
    };
    app.client.call(Safety::Idempotent, call).await
}

fn selection(args: &SelectionArgs) -> ListEtcdKeysRequest {
    let ends = [prefix_end(&args.prefix), args.bounds.end.clone().unwrap_or_default().into_bytes()];
    ListEtcdKeysRequest {
        start_key: args.prefix.as_str().max(args.bounds.start.as_deref().unwrap_or_default()).into(),
        end_key: ends.into_iter().filter(|end| !end.is_empty()).min().unwrap_or_default(),
        revision: args.read.revision.unwrap_or_default(),
        ..<_>::default()
    }
}

pub async fn get(mut app: App, key: &str, read: &ReadArgs) -> Result<(), Failure> {
    if key.is_empty() {
        return Err(Failure::Usage("the key is empty".to_owned()));
    }
    let (end_key, revision) = ([key.as_bytes(), &[0]].concat(), read.revision.unwrap_or_default());
    let mut found =
        page(&app, &ListEtcdKeysRequest { start_key: key.into(), end_key, revision, ..<_>::default() }).await?;
    let found = found.keys.pop().ok_or_else(|| Failure::NotFound(format!("there is no key '{}'", escape(key))))?;
    if app.out.is_json() {
        return Ok(app.out.json(&json::EtcdKey::from(&found))?);
    }
    Ok(app.out.bytes(&found.value)?)
}

pub async fn list(mut app: App, args: &SelectionArgs, keys_only: bool) -> Result<(), Failure> {
    let mut request = ListEtcdKeysRequest { page_size: PAGE_SIZE, keys_only, ..selection(args) };
    let mut all = page(&app, &request).await?;
    request.revision = all.header.as_ref().map_or(0, |header| header.revision);
    while let Some(last) = all.keys.last().filter(|_| (all.keys.len() as u64) < all.count) {
        request.start_key = [last.key.as_slice(), &[0]].concat();
        let next = page(&app, &request).await?;
        all.count = all.keys.len() as u64 + next.count;
        all.keys.extend(next.keys);
    }
    let text = |paint| if keys_only { text::names(&all.keys) } else { text::keys(&all.keys, paint) };
    Ok(app.out.show(&json::EtcdKeys::new(&all, keys_only), text)?)
}

pub async fn count(mut app: App, args: &SelectionArgs) -> Result<(), Failure> {
    let request = ListEtcdKeysRequest { page_size: 1, keys_only: true, ..selection(args) };
    let ListEtcdKeysResponse { header, count, .. } = page(&app, &request).await?;
    app.report(&json::ValueCount { header: header.as_ref().map(Into::into), count }, &count.to_string())
}
