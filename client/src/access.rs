//! Accounts, rights, spaces and keys. All calls but [`Client::caller`] and [`Client::set_space`] need the right `root`.

use std::time::Duration;

use quorate_proto::v1;

use crate::attempt::Attempt;
use crate::client::Client;
use crate::error::Error;
use crate::retry::Safety;

/// Converts a duration for a request. The agent refuses a duration that is too long.
fn to_proto_duration(duration: Duration) -> prost_types::Duration {
    duration.try_into().unwrap_or(prost_types::Duration { seconds: i64::MAX, nanos: 0 })
}

impl Client {
    /// Returns the account and the rights of this client. Repeated when needed. Reasons: `BAD_KEY`.
    pub async fn caller(&self) -> Result<v1::GetCallerResponse, Error> {
        self.unary(v1::GetCallerRequest {}, |a, r| async move { a.access().get_caller(r).await }).await
    }

    /// Returns the access mode, the rules and the keys. Repeated when needed.
    pub async fn access(&self) -> Result<v1::GetAccessResponse, Error> {
        self.unary(v1::GetAccessRequest {}, |a, r| async move { a.access().get_access(r).await }).await
    }

    /// Replaces all accounts and spaces. Repeated when needed. Reasons: `BAD_REQUEST`, `CONFLICT`, `CLUSTER_STATE`.
    pub async fn apply_access_rules(
        &self,
        request: v1::ApplyAccessRulesRequest,
    ) -> Result<v1::ApplyAccessRulesResponse, Error> {
        let limits = self.limits(request.dry_run);
        self.unary_with_limits(limits, request, |a, r| async move { a.access().apply_access_rules(r).await })
            .await
            .result
    }

    /// Creates, changes or removes a space inside a space that this client's account owns. Repeated when needed.
    /// Reasons: `BAD_REQUEST`, `ACCESS_DENIED`.
    pub async fn set_space(&self, request: v1::SetSpaceRequest) -> Result<v1::SetSpaceResponse, Error> {
        self.unary(request, |a, r| async move { a.access().set_space(r).await }).await
    }

    /// Changes the mode of the cluster. Agents ignore `trial`: the mode does not change by itself. Repeated when needed.
    /// Reasons: `BAD_REQUEST`; `CLUSTER_STATE` when this client would lose `root`, or the agent's configuration enforces the rules.
    pub async fn set_access_mode(
        &self,
        mode: v1::AccessMode,
        trial: Option<Duration>,
    ) -> Result<v1::SetAccessModeResponse, Error> {
        let request = v1::SetAccessModeRequest { mode: mode.into(), trial: trial.map(to_proto_duration) };
        self.unary(request, |a, r| async move { a.access().set_access_mode(r).await }).await
    }

    /// Checks that the rules are enforced. Repeated when needed. Reasons: `CLUSTER_STATE` when they are not enforced.
    pub async fn confirm_access_mode(&self) -> Result<v1::ConfirmAccessModeResponse, Error> {
        self.unary(v1::ConfirmAccessModeRequest {}, |a, r| async move { a.access().confirm_access_mode(r).await }).await
    }

    /// Creates a key that is valid for `ttl` (1 s to 3,660 days). Never repeated. Reasons: `BAD_REQUEST`, `LIMIT_REACHED`.
    pub async fn create_access_key(&self, account: &str, ttl: Duration) -> Result<v1::CreateAccessKeyResponse, Error> {
        let create = |a: Attempt| async move {
            let request = v1::CreateAccessKeyRequest { account: account.to_owned(), ttl: Some(to_proto_duration(ttl)) };
            a.access().create_access_key(a.request(request)).await
        };
        self.call(Safety::AtMostOnce, create).await
    }

    /// Issues a client certificate of the cluster's own CA, for the key of a signing request (PKCS #10 in PEM form, ECDSA P-256).
    /// It is valid for `ttl` (1 s to 3,660 days). Never repeated. Reasons: `BAD_REQUEST`, `CLUSTER_STATE`, `LIMIT_REACHED`.
    pub async fn create_certificate(
        &self,
        account: &str,
        signing_request: &str,
        ttl: Duration,
    ) -> Result<v1::CreateCertificateResponse, Error> {
        let create = |a: Attempt| async move {
            let (account, signing_request) = (account.to_owned(), signing_request.to_owned());
            let request = v1::CreateCertificateRequest { account, ttl: Some(to_proto_duration(ttl)), signing_request };
            a.access().create_certificate(a.request(request)).await
        };
        self.call(Safety::AtMostOnce, create).await
    }

    /// Renews the client certificate that has the key of this signing request. The client must present that
    /// certificate, or have `root`.
    /// Repeated when needed. Reasons: `BAD_REQUEST`, `BAD_KEY`, `ACCESS_DENIED`, `CLUSTER_STATE`.
    pub async fn renew_certificate(&self, signing_request: &str) -> Result<v1::RenewCertificateResponse, Error> {
        let request = v1::RenewCertificateRequest { signing_request: signing_request.to_owned() };
        self.unary(request, |a, r| async move { a.access().renew_certificate(r).await }).await
    }

    /// Enables keys that the restore of another cluster's backup has brought. Repeated when needed. Reasons: `BAD_REQUEST`.
    pub async fn enable_access_keys(&self, key_ids: &[&str]) -> Result<v1::EnableAccessKeysResponse, Error> {
        let request = v1::EnableAccessKeysRequest { key_ids: key_ids.iter().map(|&id| id.to_owned()).collect() };
        self.unary(request, |a, r| async move { a.access().enable_access_keys(r).await }).await
    }

    /// Revokes a key. Repeated when needed. Reasons: `CLUSTER_STATE` when this client would lose `root`.
    pub async fn revoke_access_key(&self, key_id: &str) -> Result<v1::RevokeAccessKeyResponse, Error> {
        let request = v1::RevokeAccessKeyRequest { key_id: key_id.to_owned() };
        self.unary(request, |a, r| async move { a.access().revoke_access_key(r).await }).await
    }

    /// Returns the calls that the rules refuse or would refuse, and a draft of rules that allow them. Repeated when
    /// needed.
    pub async fn access_report(&self) -> Result<v1::GetAccessReportResponse, Error> {
        self.unary(v1::GetAccessReportRequest {}, |a, r| async move { a.access().get_access_report(r).await }).await
    }

    /// Returns whether enforced rules allow a call, and why. Repeated when needed. Reasons: `BAD_REQUEST`.
    pub async fn explain_access(&self, request: v1::ExplainAccessRequest) -> Result<v1::ExplainAccessResponse, Error> {
        self.unary(request, |a, r| async move { a.access().explain_access(r).await }).await
    }
}
