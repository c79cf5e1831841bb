//! `AccessService`: the enforcement mode, accounts, spaces (protected subtrees of paths) and keys.

mod credentials;
mod edit;
mod explain;
mod report;
mod spaces;

use std::time::Duration;

use quorate_agent_access::AccessError;
use quorate_agent_host::clock::wall;
use quorate_agent_services::keys;
use quorate_agent_wire::access as records;
use quorate_core::access::{AccessKey, AccessMode, Need};
use quorate_proto::v1::{
    self, ApplyAccessRulesRequest, ApplyAccessRulesResponse, ConfirmAccessModeRequest, ConfirmAccessModeResponse,
    CreateAccessKeyRequest, CreateAccessKeyResponse, CreateCertificateRequest, CreateCertificateResponse,
    EnableAccessKeysRequest, EnableAccessKeysResponse, ExplainAccessRequest, ExplainAccessResponse,
    GetAccessReportRequest, GetAccessReportResponse, GetAccessRequest, GetAccessResponse, GetCallerRequest,
    GetCallerResponse, RenewCertificateRequest, RenewCertificateResponse, RevokeAccessKeyRequest,
    RevokeAccessKeyResponse, SetAccessModeRequest, SetAccessModeResponse, SetSpaceRequest, SetSpaceResponse,
    access_service_server::AccessService,
};
use tonic::{Request, Response};

use super::shared::{
    context::{Caller, Handlers, RpcResult},
    error::ApiError,
    map,
    request::parse_duration,
};

const DAY: Duration = Duration::from_secs(24 * 3600);
/// Maximum characters of an error about rules. Clients limit the size of the trailers that carry it.
const MAX_ERROR_CHARS: usize = 600;

fn invalid_field(field: &'static str, errors: &str) -> ApiError {
    match errors.char_indices().nth(MAX_ERROR_CHARS) {
        Some((end, _)) => ApiError::bad_request(field, format!("{}...", &errors[..end])),
        None => ApiError::bad_request(field, errors),
    }
}

/// Reads a duration between 1 s and `days` days.
fn parse_bounded_duration(
    field: &'static str,
    requested: Option<prost_types::Duration>,
    default: Duration,
    days: u32,
) -> Result<Duration, ApiError> {
    let time = requested.map_or(Ok(default), |requested| parse_duration(field, requested))?;
    if (Duration::from_secs(1)..=DAY * days).contains(&time) {
        Ok(time)
    } else {
        Err(ApiError::bad_request(field, format!("must be 1s to {days}d")))
    }
}

fn key_message((id, key): (&String, &AccessKey)) -> v1::AccessKey {
    v1::AccessKey {
        key_id: id.clone(),
        account: key.account.to_string(),
        expire_time: (!key.is_disabled()).then(|| map::timestamp(key.expires)),
        disabled: key.is_disabled(),
    }
}

#[tonic::async_trait]
impl AccessService for Handlers {
    async fn get_caller(&self, request: Request<GetCallerRequest>) -> RpcResult<GetCallerResponse> {
        let caller = Caller::of(&request)?;
        let (permit, state) = (&caller.permit, caller.gate.rules.get());
        let credentials = permit.credentials();
        let subject = state.identify(&credentials, wall()).map_err(|error| ApiError::from(AccessError::Key(error)))?;
        let key = subject.credential.strip_prefix("key:").and_then(|id| state.keys.get(id));
        Ok(Response::new(GetCallerResponse {
            header: caller.header(),
            caller: Some(records::caller(&permit.author())),
            shows: credentials.shows.iter().map(ToString::to_string).collect(),
            groups: state
                .rules
                .accounts()
                .get(&subject.account)
                .into_iter()
                .flat_map(|account| account.groups.clone())
                .collect(),
            may: state.rights(&subject).iter().map(ToString::to_string).collect(),
            mode: records::mode_to_pb(caller.gate.mode(&state)),
            trial_end_time: None,
            expire_time: key.map(|key| map::timestamp(key.expires)),
        }))
    }

    async fn get_access(&self, request: Request<GetAccessRequest>) -> RpcResult<GetAccessResponse> {
        let caller = Caller::of(&request)?;
        let state = caller.gate.rules.get();
        Ok(Response::new(GetAccessResponse {
            header: caller.header(),
            revision: state.revision,
            mode: records::mode_to_pb(caller.gate.mode(&state)),
            trial_end_time: None,
            rules: Some(records::rules_to_pb(&state.rules)),
            keys: state.keys.iter().map(key_message).collect(),
        }))
    }

    async fn apply_access_rules(
        &self,
        request: Request<ApplyAccessRulesRequest>,
    ) -> RpcResult<ApplyAccessRulesResponse> {
        let caller = Caller::of(&request)?;
        let ApplyAccessRulesRequest { rules, dry_run, expected_revision } = request.into_inner();
        let rules = rules.ok_or_else(|| ApiError::bad_request("rules", "is missing"))?;
        let rules = records::rules(rules).map_err(|error| invalid_field("rules", &error))?;
        // A restore can bring back a space whose owner was removed. It may stay as it is.
        let existing_errors = caller.gate.rules.get().rules.errors();
        let errors = Vec::from_iter(rules.errors().into_iter().filter(|fault| !existing_errors.contains(fault)));
        if !errors.is_empty() {
            return Err(invalid_field("rules", &errors.join("; ")).into());
        }
        let result = caller.edit_access(dry_run, |state| {
            if expected_revision.is_some_and(|expected| expected != state.revision) {
                return Err(ApiError::Conflict("the access rules have changed since that revision"));
            }
            state.set_rules(rules.clone());
            Ok(())
        });
        let (state, changes) = result.await?;
        Ok(Response::new(ApplyAccessRulesResponse { header: caller.header(), revision: state.revision, changes }))
    }

    async fn set_space(&self, request: Request<SetSpaceRequest>) -> RpcResult<SetSpaceResponse> {
        let caller = Caller::of(&request)?;
        let SetSpaceRequest { space, remove } = request.into_inner();
        let (path, space) =
            records::space(space.unwrap_or_default()).map_err(|error| invalid_field("space", &error))?;
        caller.require(Need::Enclosing(path.clone()))?;
        caller.permit.count_space_change().map_err(ApiError::from)?;
        let result = caller.edit_access(false, |state| {
            match state.rules.space_error(&path, &space) {
                _ if remove => state.rules.spaces.remove(&path),
                Some(fault) => return Err(invalid_field("space", &fault)),
                None => {
                    spaces::check(&caller, state, &path, &space)?;
                    state.rules.spaces.insert(path.clone(), space.clone())
                }
            };
            Ok(())
        });
        Ok(Response::new(SetSpaceResponse { revision: result.await?.0.revision, header: caller.header() }))
    }

    async fn set_access_mode(&self, request: Request<SetAccessModeRequest>) -> RpcResult<SetAccessModeResponse> {
        let caller = Caller::of(&request)?;
        let mode = match request.get_ref().mode() {
            v1::AccessMode::Enforced => AccessMode::Enforced,
            v1::AccessMode::Open => AccessMode::Open,
            _ => return Err(invalid_field("mode", "must be ACCESS_MODE_ENFORCED or ACCESS_MODE_OPEN").into()),
        };
        if mode == AccessMode::Open && caller.gate.configured_mode() == AccessMode::Enforced {
            let text = "this agent enforces the rules whatever the cluster says: first set access.mode = \"open\" in the \
                        configuration of the agents";
            return Err(ApiError::ClusterState { state: "enforced", text }.into());
        }
        let result = caller.edit_access(false, |state| {
            state.set_mode(mode);
            Ok(())
        });
        let (state, _) = result.await?;
        Ok(Response::new(SetAccessModeResponse {
            header: caller.header(),
            revision: state.revision,
            mode: records::mode_to_pb(caller.gate.mode(&state)),
            trial_end_time: None,
        }))
    }

    async fn confirm_access_mode(
        &self,
        request: Request<ConfirmAccessModeRequest>,
    ) -> RpcResult<ConfirmAccessModeResponse> {
        let caller = Caller::of(&request)?;
        let result = caller.edit_access(false, |state| {
            if caller.gate.mode(state) != AccessMode::Enforced {
                let text = "the rules are not enforced: run `quorate access enforce`";
                return Err(ApiError::ClusterState { state: "not_enforced", text });
            }
            state.trial = None;
            Ok(())
        });
        Ok(Response::new(ConfirmAccessModeResponse { revision: result.await?.0.revision, header: caller.header() }))
    }

    async fn create_access_key(&self, request: Request<CreateAccessKeyRequest>) -> RpcResult<CreateAccessKeyResponse> {
        let caller = Caller::of(&request)?;
        let CreateAccessKeyRequest { account, ttl } = request.into_inner();
        let (id, secret) = keys::new_account_key();
        let key = credentials::new_key(&caller, account, keys::hash(&secret), ttl)?;
        credentials::store_key(&caller, &id, &key).await?;
        Ok(Response::new(CreateAccessKeyResponse {
            header: caller.header(),
            key: Some(key_message((&id, &key))),
            secret,
        }))
    }

    async fn create_certificate(
        &self,
        request: Request<CreateCertificateRequest>,
    ) -> RpcResult<CreateCertificateResponse> {
        let caller = Caller::of(&request)?;
        let (key, certificate) = credentials::create_certificate(&caller, request.into_inner()).await?;
        Ok(Response::new(CreateCertificateResponse { header: caller.header(), key: Some(key), certificate }))
    }

    async fn renew_certificate(
        &self,
        request: Request<RenewCertificateRequest>,
    ) -> RpcResult<RenewCertificateResponse> {
        let caller = Caller::of(&request)?;
        let (key, certificate) = credentials::renew_certificate(&caller, &request.into_inner().signing_request).await?;
        Ok(Response::new(RenewCertificateResponse { header: caller.header(), key: Some(key), certificate }))
    }

    async fn enable_access_keys(
        &self,
        request: Request<EnableAccessKeysRequest>,
    ) -> RpcResult<EnableAccessKeysResponse> {
        let caller = Caller::of(&request)?;
        let keys = credentials::enable_keys(&caller, &request.into_inner().key_ids).await?;
        Ok(Response::new(EnableAccessKeysResponse { header: caller.header(), keys }))
    }

    async fn revoke_access_key(&self, request: Request<RevokeAccessKeyRequest>) -> RpcResult<RevokeAccessKeyResponse> {
        let caller = Caller::of(&request)?;
        let id = request.into_inner().key_id;
        let result = caller.edit_access(false, |state| {
            state.keys.remove(&id);
            Ok(())
        });
        let (_, changes) = result.await?;
        Ok(Response::new(RevokeAccessKeyResponse { revoked: !changes.is_empty(), header: caller.header() }))
    }

    async fn get_access_report(&self, request: Request<GetAccessReportRequest>) -> RpcResult<GetAccessReportResponse> {
        let caller = Caller::of(&request)?;
        caller.handle.view().view.ok_or(ApiError::NoView)?;
        Ok(Response::new(report::collect_reports(&caller).await))
    }

    async fn explain_access(&self, request: Request<ExplainAccessRequest>) -> RpcResult<ExplainAccessResponse> {
        let caller = Caller::of(&request)?;
        let (allowed, reasons) = explain::explain(&caller.gate.rules.get(), request.get_ref())?;
        Ok(Response::new(ExplainAccessResponse { header: caller.header(), allowed, reasons }))
    }
}
