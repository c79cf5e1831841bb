//! Checks of new spaces, so that the owner of a space cannot harm other accounts (A15).

use quorate_core::{
    access::{AccessState, Need, Right, Space},
    types::Path,
};

use crate::shared::{context::Caller, error::ApiError};

/// Maximum bytes of all spaces inside the outermost space of an account.
const MAX_NESTED_BYTES: usize = 64 * 1024;
/// Bytes that a space takes beside its path.
const SPACE_OVERHEAD_BYTES: usize = 64;

/// Checks a space that the caller sets.
pub(super) fn check(caller: &Caller, state: &AccessState, path: &Path, space: &Space) -> Result<(), ApiError> {
    let (permit, spaces) = (&caller.permit, &state.rules.spaces);
    if permit.has_right(&Need::Right(Right::Root)) {
        return Ok(());
    }
    // The author of a service must have all its spaces. So a new space can take the service from its author.
    let account_credentials =
        state.rules.accounts().get(space.owner.as_str()).into_iter().flat_map(|account| &account.shows);
    let credentials = account_credentials.map(|credential| &**credential).chain([space.owner.as_str()]);
    for service in credentials.filter_map(|credential| credential.strip_prefix("service:")) {
        caller.require(Need::Right(Right::OperateService(service.into())))?;
    }
    let is_inside = |inner: &Path, outer: &Path| {
        inner.as_str().strip_prefix(outer.as_str()).is_some_and(|rest| rest.starts_with('/'))
    };
    let account = permit.author().account;
    let outermost = spaces.iter().find(|(outer, space)| is_inside(path, outer) && *space.owner == *account);
    let Some((outermost, _)) = outermost.filter(|_| !spaces.contains_key(path)) else { return Ok(()) };
    let inner = spaces.keys().filter(|inner| is_inside(inner, outermost)).chain([path]);
    if inner.map(|inner| inner.as_str().len() + SPACE_OVERHEAD_BYTES).sum::<usize>() > MAX_NESTED_BYTES {
        return Err(ApiError::LimitReached {
            resource: "bytes of the spaces inside one space",
            limit: Some(MAX_NESTED_BYTES),
        });
    }
    Ok(())
}
