//! Explains an access decision step by step.

use quorate_agent_access::Method;
use quorate_agent_host::clock::wall;
use quorate_core::{
    access::{ANONYMOUS, AccessState, Credentials, LOCAL_GROUP, Need, PathAccess, Right, Subject},
    values::INTERNAL_PREFIX,
};
use quorate_proto::v1::{self, ExplainAccessRequest};
use rustix::process::geteuid;

use crate::shared::{
    error::ApiError,
    request::{claimable_path, path},
};

/// Returns whether enforced rules allow a call, and why.
pub(super) fn explain(state: &AccessState, request: &ExplainAccessRequest) -> Result<(bool, Vec<String>), ApiError> {
    let method = Method::by_name(&request.method);
    let method =
        method.ok_or_else(|| ApiError::bad_request("method", "is not a method of the API, such as AcquireLock"))?;
    let subject = parse_subject(state, &request.account)?;
    let (mut allowed, mut reasons, account) = (true, Vec::new(), &subject.account);
    if **account != request.account {
        reasons.push(format!("{} identifies account {account}", request.account));
    }
    let needs = needs_of(method, &request.path)?;
    if needs.is_empty() {
        let needs = if method.right == v1::Right::Holder { "only a session of the same account" } else { "no right" };
        reasons.push(format!("{} needs {needs}", method.name));
    }
    for need in needs {
        if let Need::Path(path, _) = &need {
            reasons.push(match state.rules.space_of(path.as_str()) {
                Some((space_path, space)) => format!("{path} is in space {space_path}: {space}"),
                None => format!("{path} is in no space"),
            });
        }
        let has = state.unmet_need(&subject, &need).is_none();
        reasons.push(format!("{} needs {need}, which {account} {}", method.name, if has { "has" } else { "lacks" }));
        allowed &= has;
    }
    Ok((allowed, reasons))
}

fn parse_subject(state: &AccessState, name: &str) -> Result<Subject, ApiError> {
    if name.contains(':') {
        let user = name.strip_prefix("os:");
        let credentials = Credentials {
            shows: vec![name.into()],
            is_owner: user
                .and_then(quorate_processes::user_id)
                .is_some_and(|uid| uid == 0 || uid == geteuid().as_raw()),
            is_local: user.is_some(),
            is_in_group: user.is_some_and(|user| quorate_processes::is_in_group(user, LOCAL_GROUP)),
            is_unix_socket: true,
            ..Credentials::default()
        };
        return state
            .identify(&credentials, wall())
            .map_err(|error| ApiError::bad_request("account", error.to_string()));
    }
    if name != ANONYMOUS && !state.rules.accounts().contains_key(name) {
        return Err(ApiError::bad_request(
            "account",
            "is neither an account of the rules nor a credential such as os:alice",
        ));
    }
    Ok(Subject { account: name.into(), ..Subject::default() })
}

fn needs_of(method: &Method, target: &str) -> Result<Vec<Need>, ApiError> {
    let target_need = match (method.right, method.name.rsplit('/').next().unwrap_or_default()) {
        (v1::Right::OperateService, _) if target.is_empty() => return Ok(vec![Need::Right(Right::Operate)]),
        _ if target.is_empty() => None,
        (v1::Right::OperateService, _) => return Ok(vec![Need::Right(Right::OperateService(target.into()))]),
        (v1::Right::Define, _) => return Ok(vec![Need::Right(Right::Define(target.into()))]),
        (_, "SetSpace") => Some(Need::Enclosing(path("path", target)?)),
        (v1::Right::See, _) => Some(Need::Path(path("path", target.trim_end_matches('/'))?, PathAccess::See)),
        (v1::Right::Use, _) | (_, "EndReservation") => Some(Need::Path(path("path", target)?, PathAccess::Use)),
        _ => None,
    };
    let root_need = (method.name.contains("ValueService/") && target.starts_with(INTERNAL_PREFIX))
        .then_some(Need::Right(Right::Root));
    if method.right == v1::Right::Use && root_need.is_none() && !target.is_empty() {
        claimable_path("path", target)?;
    }
    Ok(method.need().into_iter().chain(target_need).chain(root_need).collect())
}
