//! Explains an access decision step by step.

use quorate_core::{
    access::{ANONYMOUS, AccessState, Credentials, Need, Reach, Right, Subject},
    values::OWN,
};
use quorate_proto::v1::{self, ExplainAccessRequest};

use crate::{
    access::Method,
    api::shared::{
        error::ApiError,
        request::{claimable, path},
    },
    clock::wall,
};

/// Returns whether enforced rules allow a call, and why.
pub(super) fn explain(state: &AccessState, request: &ExplainAccessRequest) -> Result<(bool, Vec<String>), ApiError> {
    let method = Method::named(&request.method);
    let method =
        method.ok_or_else(|| ApiError::bad_request("method", "is not a method of the API, such as AcquireLock"))?;
    let subject = subject(state, &request.account)?;
    let (mut allowed, mut reasons, account) = (true, Vec::new(), &subject.account);
    if **account != request.account {
        reasons.push(format!("{} identifies account {account}", request.account));
    }
    let needs = needs(method, &request.path)?;
    if needs.is_empty() {
        let needs = if method.right == v1::Right::Holder { "only a session of the same account" } else { "no right" };
        reasons.push(format!("{} needs {needs}", method.name));
    }
    for need in needs {
        if let Need::Path(path, _) = &need {
            reasons.push(match state.rules.space_of(path.as_str()) {
                Some((at, space)) => format!("{path} is in space {at}: {space}"),
                None => format!("{path} is in no space"),
            });
        }
        let has = state.lacks(&subject, &need).is_none();
        reasons.push(format!("{} needs {need}, which {account} {}", method.name, if has { "has" } else { "lacks" }));
        allowed &= has;
    }
    Ok((allowed, reasons))
}

fn subject(state: &AccessState, name: &str) -> Result<Subject, ApiError> {
    if name.contains(':') {
        let credentials = Credentials { shows: vec![name.into()], socket: true, ..Credentials::default() };
        return state.identify(&credentials, wall()).map_err(|why| ApiError::bad_request("account", why.to_string()));
    }
    if name != ANONYMOUS && !state.rules.accounts().contains_key(name) {
        return Err(ApiError::bad_request(
            "account",
            "is neither an account of the rules nor a credential such as os:alice",
        ));
    }
    Ok(Subject { account: name.into(), ..Subject::default() })
}

fn needs(method: &Method, about: &str) -> Result<Vec<Need>, ApiError> {
    let more = match (method.right, method.name.rsplit('/').next().unwrap_or_default()) {
        (v1::Right::OperateService, _) if about.is_empty() => return Ok(vec![Need::Right(Right::Operate)]),
        _ if about.is_empty() => None,
        (v1::Right::OperateService, _) => return Ok(vec![Need::Right(Right::OperateService(about.into()))]),
        (v1::Right::Define, _) => return Ok(vec![Need::Right(Right::Define(about.into()))]),
        (_, "SetSpace") => Some(Need::Enclosing(path("path", about)?)),
        (v1::Right::See, _) => Some(Need::Path(path("path", about.trim_end_matches('/'))?, Reach::See)),
        (v1::Right::Use, _) | (_, "EndReservation") => Some(Need::Path(path("path", about)?, Reach::Use)),
        _ => None,
    };
    let own = (method.name.contains("ValueService/") && about.starts_with(OWN)).then_some(Need::Right(Right::Root));
    if method.right == v1::Right::Use && own.is_none() && !about.is_empty() {
        claimable("path", about)?;
    }
    Ok(method.need().into_iter().chain(more).chain(own).collect())
}
