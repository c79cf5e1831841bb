//! `ValueService`: durable values.

mod message;
mod visible;
mod watch;

use std::{collections::BTreeSet, pin::Pin, sync::Arc};

use futures_util::Stream;
use quorate_core::{
    access::{Need, Reach},
    database::values::{Condition, Edit, MAX_CHANGE_BYTES, MAX_EDITS, MAX_VALUE_BYTES, Outcome, ValuesChange},
    wire::Denial,
};
use quorate_proto::{
    peer::v1::Token,
    store::v1::{HeldName, ReadValues, ValuesRequest, values_answer::Kind as Told, values_request::Kind as Asked},
    v1::{
        self, ChangeValuesRequest, ChangeValuesResponse, DeleteValueRequest, DeleteValueResponse, GetValueRequest,
        GetValueResponse, ListValuesRequest, ListValuesResponse, PutValueRequest, PutValueResponse, ResponseHeader,
        WatchValuesRequest, WatchValuesResponse, value_condition, value_edit, value_service_server::ValueService,
    },
};
use quorate_values::Page;
use tonic::{Request, Response, Status};

use self::watch::ValueWatch;
use self::{message::value, visible::check_own};
use super::shared::{
    context::{Context, filtered},
    error::ApiError,
    page::{self, Listing},
    request::{claimable, is_latest, prefix, readable, request_id, require, span},
    watch::stream,
};
use crate::{
    access::Permit,
    values::{self, change_out},
};

/// How many values a page has when the client says nothing.
const PAGE: usize = 100;

/// The service.
#[derive(Clone, Debug)]
pub struct Values(pub Arc<Context>);

/// Reads conditions: those on values, and the names that must be held.
fn conditions(all: Vec<v1::ValueCondition>) -> Result<(Vec<Condition>, Vec<HeldName>), ApiError> {
    use value_condition::Condition as Kind;
    if all.len() > MAX_EDITS {
        return Err(ApiError::bad_request(
            "conditions",
            format!("has {} entries; at most {MAX_EDITS} are allowed", all.len()),
        ));
    }
    let (mut on_values, mut held) = (Vec::new(), Vec::new());
    for v1::ValueCondition { path: text, condition } in all {
        let path = readable("conditions.path", &text)?;
        if !matches!(condition, Some(Kind::HeldUnder(_))) {
            check_own(&text)?;
        }
        match condition.ok_or_else(|| ApiError::bad_request("conditions.condition", "is missing"))? {
            Kind::ModifiedRevision(revision) => on_values.push(Condition::Modified { path, revision }),
            Kind::OlderThan(age) => {
                on_values.push(Condition::OlderThan { path, age: span("conditions.older_than", age)? });
            }
            Kind::HeldUnder(token) => {
                let token = Some(Token { epoch: token.epoch, counter: token.counter });
                held.push(HeldName { path: text, token });
            }
        }
    }
    Ok((on_values, held))
}

fn edits(all: Vec<v1::ValueEdit>) -> Result<Vec<Edit>, ApiError> {
    if all.is_empty() || all.len() > MAX_EDITS {
        return Err(ApiError::bad_request("edits", format!("has {} entries; 1 to {MAX_EDITS} are allowed", all.len())));
    }
    let mut seen = BTreeSet::new();
    let edit = |v1::ValueEdit { path: text, edit }| {
        let path = claimable("edits.path", &text)?;
        if !seen.insert(text) {
            return Err(ApiError::bad_request("edits.path", format!("{:?} appears twice", path.as_str())));
        }
        let value = match edit {
            Some(value_edit::Edit::Put(value)) => Some(sized("edits.put", value)?),
            Some(value_edit::Edit::Delete(true)) => None,
            Some(value_edit::Edit::Delete(false)) | None => {
                return Err(ApiError::bad_request("edits.edit", "must be put, or delete with true"));
            }
        };
        Ok(Edit { path, value })
    };
    all.into_iter().map(edit).collect()
}

fn sized(field: &'static str, value: Vec<u8>) -> Result<Arc<[u8]>, ApiError> {
    if value.len() > MAX_VALUE_BYTES {
        let problem = format!("has {} bytes; at most {MAX_VALUE_BYTES} are allowed", value.len());
        return Err(ApiError::bad_request(field, problem));
    }
    Ok(value.into())
}

impl Values {
    fn header(&self, revision: u64) -> Option<ResponseHeader> {
        self.0.header().map(|header| ResponseHeader { revision, ..header })
    }

    /// Makes a change; its revision, and how many values it set or deleted.
    async fn change(&self, edits: Vec<Edit>, asked: Vec<v1::ValueCondition>, id: &str) -> Result<(u64, u32), ApiError> {
        edits.iter().try_for_each(|edit| require(Need::Path(edit.path.clone(), Reach::Use)))?;
        let (conditions, held) = conditions(asked)?;
        let change = ValuesChange { id: request_id(id)?, fence: None, conditions, edits, writer: None };
        if change.bytes() > MAX_CHANGE_BYTES {
            let problem = format!("has {} bytes in all; at most {MAX_CHANGE_BYTES} are allowed", change.bytes());
            return Err(ApiError::bad_request("edits", problem));
        }
        // A change without an id is made once as well, however often this agent asks.
        let change = ValuesChange {
            id: change.id.clone().or_else(|| Some(uuid::Uuid::new_v4().simple().to_string().into())),
            ..change
        };
        let request = ValuesRequest { held, author: None, kind: Some(Asked::Change(change_out(&change))) };
        match self.0.ask_values(request, true).await?.1 {
            Told::Outcome(outcome) => {
                match values::outcome(outcome)
                    .map_err(|_| ApiError::Internal("unexpected response to a change of values"))?
                {
                    Outcome::Done { revision, changed } => Ok((revision, changed)),
                    Outcome::Unmet { path, modified } => {
                        Err(ApiError::ValueChanged { path: path.to_string(), modified })
                    }
                    Outcome::OtherRequest => Err(ApiError::Denied(Denial::OtherRequest)),
                    Outcome::AccountValues(most) => Err(full("values of one account", most)),
                    Outcome::AccountBytes(most) => Err(full("bytes of the values of one account", most)),
                    Outcome::Fenced => Err(ApiError::QuorumLost),
                }
            }
            Told::NotHeld(_) => Err(ApiError::Denied(Denial::NotHeld)),
            Told::FullCount(most) => Err(full("values", most)),
            Told::FullBytes(most) => Err(full("bytes of all values", most)),
            Told::Page(_) | Told::News(_) => Err(ApiError::Internal("unexpected response to a change of values")),
        }
    }
}

fn full(what: &'static str, most: u64) -> ApiError {
    ApiError::LimitReached { what, limit: usize::try_from(most).ok() }
}

#[tonic::async_trait]
impl ValueService for Values {
    type WatchValuesStream = Pin<Box<dyn Stream<Item = Result<WatchValuesResponse, Status>> + Send>>;

    async fn get_value(&self, request: Request<GetValueRequest>) -> Result<Response<GetValueResponse>, Status> {
        let GetValueRequest { path: text, consistency, .. } = request.into_inner();
        readable("path", &text)?;
        check_own(&text)?;
        let read = ReadValues { path: text, ..ReadValues::default() };
        let (revision, Page { values, .. }) = self.0.read_values(read, is_latest(consistency)).await?;
        let value = values.first().map(|(path, found)| value(path.as_str(), found));
        Ok(Response::new(GetValueResponse { header: self.header(revision), value }))
    }

    async fn put_value(&self, request: Request<PutValueRequest>) -> Result<Response<PutValueResponse>, Status> {
        let PutValueRequest { path: text, value, conditions, request_id } = request.into_inner();
        let edits = vec![Edit { path: claimable("path", &text)?, value: Some(sized("value", value)?) }];
        let (revision, _) = self.change(edits, conditions, &request_id).await?;
        Ok(Response::new(PutValueResponse { header: self.header(revision), modified_revision: revision }))
    }

    async fn delete_value(
        &self,
        request: Request<DeleteValueRequest>,
    ) -> Result<Response<DeleteValueResponse>, Status> {
        let DeleteValueRequest { path: text, conditions, request_id } = request.into_inner();
        let edits = vec![Edit { path: claimable("path", &text)?, value: None }];
        let (revision, changed) = self.change(edits, conditions, &request_id).await?;
        Ok(Response::new(DeleteValueResponse { header: self.header(revision), deleted: changed > 0 }))
    }

    async fn change_values(
        &self,
        request: Request<ChangeValuesRequest>,
    ) -> Result<Response<ChangeValuesResponse>, Status> {
        let ChangeValuesRequest { conditions, edits: asked, request_id } = request.into_inner();
        let (revision, changed) = self.change(edits(asked)?, conditions, &request_id).await?;
        Ok(Response::new(ChangeValuesResponse { header: self.header(revision), revision, changed }))
    }

    async fn list_values(&self, request: Request<ListValuesRequest>) -> Result<Response<ListValuesResponse>, Status> {
        let request = request.into_inner();
        let prefix = prefix("prefix", request.prefix)?;
        check_own(&prefix)?;
        let (size, listing) = (page::size(request.page_size, PAGE)?, Listing::of("values", &prefix));
        let after = listing.text(&request.page_token)?.unwrap_or_default();
        let count = u32::try_from(size).unwrap_or(u32::MAX);
        let read =
            ReadValues { path: String::new(), prefix: prefix.clone(), after, count, paths_only: request.paths_only };
        let sight = Permit::current().sight();
        let (revision, page) = self.0.visible_values(read, is_latest(request.consistency), &sight).await?;
        let last = page.values.last().filter(|_| page.more);
        let next_page_token = last.map(|(path, _)| listing.after_text(path.as_str())).unwrap_or_default();
        let values = page.values.iter().map(|(path, found)| value(path.as_str(), found)).collect();
        Ok(Response::new(ListValuesResponse {
            header: filtered(self.header(revision), &sight, &prefix),
            values,
            next_page_token,
        }))
    }

    async fn watch_values(
        &self,
        request: Request<WatchValuesRequest>,
    ) -> Result<Response<Self::WatchValuesStream>, Status> {
        let WatchValuesRequest { prefix: text, cursor, .. } = request.into_inner();
        check_own(&text)?;
        let watch = ValueWatch::open(&self.0, prefix("prefix", text)?, &cursor)?;
        Ok(Response::new(Box::pin(stream(watch))))
    }
}
