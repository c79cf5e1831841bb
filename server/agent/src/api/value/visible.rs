//! Reads the values that a caller may see. Not even the place where a page ends names a hidden path (A2).

use quorate_core::access::{Need, Right, Sight};
use quorate_proto::store::v1::ReadValues;
use quorate_values::{OWN, Page};

use crate::{
    access::{AccessError, Permit},
    api::shared::{context::Context, error::ApiError, request::require},
};

/// How many paths are read at once to get past hidden values.
const STRIDE: u32 = 1000;

/// The cluster's own values hold the whole state of the cluster above, including its secrets.
pub(super) fn check_own(path: &str) -> Result<(), ApiError> {
    if path.starts_with(OWN) { require(Need::Right(Right::Root)) } else { Ok(()) }
}

impl Context {
    /// A page of visible values. It has at least one value if more follow.
    pub(super) async fn visible_values(
        &self,
        mut read: ReadValues,
        latest: bool,
        sight: &Sight,
    ) -> Result<(u64, Page), ApiError> {
        let mut first = None;
        loop {
            let (revision, mut page) = self.read_values(read.clone(), latest).await?;
            if Permit::current().sight() != *sight {
                return Err(AccessError::NoRules.into());
            }
            // A watch continues from the earliest read, so it misses no value that appears among the skipped ones.
            let revision = *first.get_or_insert(revision);
            let last = page.values.last().filter(|_| page.more).map(|(path, _)| path.to_string());
            page.values.retain(|(path, _)| sight.shows(path.as_str()));
            match last.filter(|_| page.values.is_empty()) {
                Some(last) => read.after = self.skip_hidden(&read.prefix, last, latest, sight).await?,
                None => return Ok((revision, page)),
            }
        }
    }

    /// The last of the hidden paths that follow this one.
    async fn skip_hidden(
        &self,
        prefix: &str,
        mut after: String,
        latest: bool,
        sight: &Sight,
    ) -> Result<String, ApiError> {
        loop {
            let read = ReadValues {
                prefix: prefix.into(),
                after: after.clone(),
                count: STRIDE,
                paths_only: true,
                ..<_>::default()
            };
            let Page { values, more } = self.read_values(read, latest).await?.1;
            let hidden = values.iter().take_while(|(path, _)| !sight.shows(path.as_str())).count();
            after = values[..hidden].last().map_or(after, |(path, _)| path.to_string());
            if hidden < values.len() || !more {
                return Ok(after);
            }
        }
    }
}
