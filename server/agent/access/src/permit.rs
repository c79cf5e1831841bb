//! Permits: the access decisions of one call. A permit records the call's needs, and checks them again when the rules
//! change.

use std::sync::{Arc, Mutex};

use base64::prelude::{BASE64_STANDARD, Engine};
use hyper::{HeaderMap, http::Extensions};
use quorate_agent_host::{clock::wall, lock};
use quorate_agent_runtime::metrics::Decision;
use quorate_agent_services::keys;
use quorate_agent_transport::SocketInfo;
use quorate_agent_wire::access as records;
use quorate_core::{
    access::{
        ANONYMOUS, AccessMode, AccessState, Author, Credentials, KeyError, Need, PathAccess, PathFilter, Subject,
        bind_secret,
    },
    types::{Path, Secret},
    wire::Permission,
};
use quorate_proto::{store::v1 as pb, v1};
use tokio_util::sync::CancellationToken;

use super::{
    error::AccessError,
    gate::Gate,
    identity::{self, Authentication, VerifiedCredentials},
    limits::WatchGuard,
    methods::Method,
    remedy,
};

/// The access decisions of one call. Clones share them.
#[derive(Clone, Debug)]
pub struct Permit(Option<Arc<Mutex<CallState>>>);

#[derive(Debug)]
struct CallState {
    gate: Arc<Gate>,
    method: &'static Method,
    credentials: Arc<Credentials>,
    rules: Arc<AccessState>,
    subject: Subject,
    /// The needs that the call has had so far.
    needs: Vec<Need>,
    /// The paths that the caller may see; computed on first use.
    path_filter: Option<PathFilter>,
    /// The worst decision so far.
    decision: Decision,
    /// Closes the connection, if its certificate was a valid key before.
    reconnect: Option<CancellationToken>,
}

impl Permit {
    /// Identifies the caller of a method, and checks the right of the method. `is_for_upper_level` marks a call for a higher level.
    ///
    /// # Errors
    /// [`AccessError`].
    pub async fn issue(
        gate: Arc<Gate>,
        method: &'static Method,
        (headers, extensions): (&HeaderMap, &Extensions),
        is_for_upper_level: bool,
    ) -> Result<Self, AccessError> {
        // Operator calls and writes to a higher level may bypass every log that refuses decisions made under older
        // rules (A6).
        let is_enforced = gate.mode(&gate.rules.get()) == AccessMode::Enforced;
        let bypasses_logs =
            method.is_for_operators() || is_for_upper_level && is_enforced && method.right == v1::Right::Use;
        let is_stale = bypasses_logs && !gate.rules.refresh().await && is_enforced;
        // The key may be in rules that have not arrived yet.
        let has_rules = gate.rules.current(0).await.is_ok();
        let Authentication { credentials, bad_key, has_other_token, lacks_tls, key_is_certificate } =
            identity::authenticate(&gate, headers, extensions).await;
        if lacks_tls {
            return Err(KeyError::NotService.into());
        }
        // An agent without quorum may have missed a new key. The client must try another agent, not give up.
        let is_unsure = bad_key == Some(KeyError::Unknown) && gate.handle.epoch() == 0;
        let rules = gate.rules.get();
        let is_owner = || rules.identify(&credentials, wall()).is_ok_and(|subject| subject.superuser);
        if is_unsure || !has_rules && !credentials.is_superuser() || is_stale && !is_owner() {
            return Err(AccessError::NoRules);
        }
        let (subject, decision) = (Subject::default(), Decision::Allowed);
        let (needs, socket) = (Vec::new(), extensions.get::<SocketInfo>());
        let reconnect = socket.filter(|_| key_is_certificate).map(|socket| socket.cancel.clone());
        let is_counted = socket.is_some_and(|socket| socket.account_slot.get().is_some());
        let mut call = CallState {
            gate,
            method,
            credentials,
            rules,
            subject,
            needs,
            path_filter: None,
            decision,
            reconnect: reconnect.clone().filter(|_| is_counted),
        };
        call.identify()?;
        if let Some(error) = bad_key {
            return Err(call.refuse_key(error));
        }
        call.reconnect = reconnect;
        if let Some(socket) = socket.filter(|_| !is_counted) {
            let counted = call.gate.count_connection(socket, &call.subject, call.mode());
            counted.inspect_err(|_| call.decision = Decision::Limited)?;
        }
        if has_other_token {
            call.require(Need::Key)?;
        }
        if let Some(need) = method.need() {
            call.require(need)?;
        }
        if method.is_rate_limited() {
            let counted = call.gate.usage.count_call(&call.subject.account, call.limits().requests_per_second);
            counted.inspect_err(|_| call.decision = Decision::Limited)?;
        }
        Ok(Self(Some(Arc::new(Mutex::new(call)))))
    }

    /// Returns the permit for the agent's own work. It allows everything, and records nothing.
    #[must_use]
    pub fn system() -> Self {
        Self(None)
    }

    /// Checks one need of the call.
    ///
    /// # Errors
    /// [`AccessError::Denied`].
    pub fn require(&self, need: Need) -> Result<(), AccessError> {
        self.with_state(|call| call.require(need)).unwrap_or(Ok(()))
    }

    /// Checks a need that is not checked again when the rules change. A stream whose needs come and go does that itself.
    ///
    /// # Errors
    /// [`AccessError::Denied`].
    pub fn check(&self, need: &Need) -> Result<(), AccessError> {
        self.with_state(|call| call.check_need(need)).unwrap_or(Ok(()))
    }

    /// Returns the revision of the rules under which the call was last checked.
    #[must_use]
    pub fn rules_revision(&self) -> u64 {
        self.with_state(|call| call.rules.revision).unwrap_or_default()
    }

    /// Returns whether [`Self::require`] would succeed. Records nothing.
    #[must_use]
    pub fn allows(&self, need: &Need) -> bool {
        let is_refused = |CallState { gate, rules, credentials, subject, .. }: &mut CallState| {
            credentials.is_held_to_rules(gate.mode(rules)) && rules.unmet_need(subject, need).is_some()
        };
        !self.with_state(is_refused).unwrap_or(false)
    }

    /// Returns whether the rules give the caller what it needs, whatever the mode. Records nothing.
    #[must_use]
    pub fn has_right(&self, need: &Need) -> bool {
        self.with_state(|call| call.rules.unmet_need(&call.subject, need).is_none()).unwrap_or(true)
    }

    /// Checks that the caller still owns a session, even if it has lost other rights (A7).
    ///
    /// # Errors
    /// [`AccessError::Denied`], [`AccessError::Key`].
    pub fn require_session(&self, secret: Secret) -> Result<(), AccessError> {
        let check = |call: &mut CallState| {
            let rules = call.gate.rules.get();
            let subject = call.subject_under(&rules)?;
            let need = Need::Session(secret);
            let checked = rules
                .unmet_need(&subject, &need)
                .map_or(Ok(()), |unmet| call.on_unmet_need(&rules, &subject, &need, &unmet));
            // An agent without quorum may have missed a new account. The client must not give up its session for that.
            checked.map_err(|error| if call.gate.handle.epoch() == 0 { AccessError::NoRules } else { error })
        };
        self.with_state(check).unwrap_or(Ok(()))
    }

    /// Whether the rules hide this path from the caller, or would if they were enforced.
    #[must_use]
    pub fn is_hidden(&self, path: &Path) -> bool {
        !self.has_right(&Need::Path(path.clone(), PathAccess::See))
    }

    /// Whether the caller may see the rules and the credentials of other callers.
    #[must_use]
    pub fn can_see_rules(&self) -> bool {
        self.with_state(|call| call.mode() != AccessMode::Enforced || call.rules.is_root(&call.subject)).unwrap_or(true)
    }

    /// Counts a change of a space. Each change goes into the history, which a caller without `root` must not flood.
    ///
    /// # Errors
    /// [`AccessError::Limit`].
    pub fn count_space_change(&self) -> Result<(), AccessError> {
        if self.can_see_rules() {
            return Ok(());
        }
        self.with_state(|call| call.gate.usage.count_space_change(&call.subject.account)).unwrap_or(Ok(()))
    }

    /// Checks the call again under the current rules, of at least revision `min_revision`.
    ///
    /// # Errors
    /// [`AccessError`].
    pub async fn recheck(&self, min_revision: u64) -> Result<(), AccessError> {
        let Some(call) = &self.0 else { return Ok(()) };
        let (gate, is_superuser) = {
            let call = lock(call);
            (call.gate.clone(), call.subject.superuser)
        };
        let rules =
            if is_superuser && min_revision == 0 { gate.rules.get() } else { gate.rules.current(min_revision).await? };
        lock(call).recheck(rules)
    }

    /// Waits until a change of the rules refuses the call, and returns the reason.
    pub async fn until_refused(&self) -> AccessError {
        if let Some(mut rules) = self.with_state(|call| call.gate.rules.watch()) {
            while let Ok(current) =
                rules.wait_for(|now| now.revision > self.rules_revision()).await.map(|now| now.clone())
            {
                if let Some(Err(error)) = self.with_state(|call| call.recheck(current)) {
                    return error;
                }
            }
        }
        std::future::pending().await
    }

    /// Returns the paths that the caller may see.
    #[must_use]
    pub fn path_filter(&self) -> PathFilter {
        let filter = |call: &mut CallState| {
            let is_enforced = call.mode() == AccessMode::Enforced;
            let compute = || if is_enforced { call.rules.path_filter(&call.subject) } else { PathFilter::default() };
            call.path_filter.get_or_insert_with(compute).clone()
        };
        self.with_state(filter).unwrap_or_default()
    }

    /// Counts a watch stream of the caller.
    ///
    /// # Errors
    /// [`AccessError::Limit`].
    pub fn count_watch(&self) -> Result<WatchGuard, AccessError> {
        let guard = self.with_state(|call| {
            let guard = call.gate.usage.count_watch(&call.subject.account, call.limits().watches);
            guard.inspect_err(|_| call.decision = Decision::Limited)
        });
        guard.unwrap_or_else(|| Ok(WatchGuard::default()))
    }

    /// Ties the secret of a new session to the caller's account.
    #[must_use]
    pub fn bind_secret(&self, secret: Secret) -> Secret {
        self.with_state(|call| bind_secret(secret, &call.subject.account)).unwrap_or(secret)
    }

    /// Returns the access decision to attach to a request to the primary.
    #[must_use]
    pub fn permission(&self) -> Option<Permission> {
        self.with_state(|call| {
            let (account, limits) = (call.subject.account.clone(), call.limits());
            Permission { rules_revision: call.rules.revision, account, sessions: limits.sessions, names: limits.names }
        })
    }

    /// Returns a request id that no other account can have (A15).
    #[must_use]
    pub fn scoped_request_id(&self, id: Arc<str>) -> Arc<str> {
        match self.with_state(|call| call.subject.account.clone()).filter(|account| &**account != ANONYMOUS) {
            Some(account) => BASE64_STANDARD.encode(keys::hash(&format!("{account}\0{id}"))).into(),
            None => id,
        }
    }

    /// Returns the author and the revision of the rules, to attach to a log entry.
    #[must_use]
    pub fn log_author(&self) -> Option<pb::Author> {
        self.with_state(|call| pb::Author {
            rules_revision: call.rules.revision,
            ..records::author_to_pb(&call.author())
        })
    }

    /// Returns the caller as an author.
    #[must_use]
    pub fn author(&self) -> Author {
        self.with_state(|call| call.author()).unwrap_or_default()
    }

    /// Returns the credentials that the caller has presented.
    #[must_use]
    pub fn credentials(&self) -> Arc<Credentials> {
        self.with_state(|call| call.credentials.clone()).unwrap_or_default()
    }

    /// Records an action of the caller in the audit trail.
    pub fn audit(&self, text: String) {
        self.with_state(|call| call.gate.audit.record_action(call.author(), text));
    }

    /// Returns the caller's credentials for the level above `site`. They show only the caller's account in this site:
    /// users, groups, keys and certificates of different sites are unrelated.
    #[must_use]
    pub fn credentials_for_upper_level(&self, site: &str) -> VerifiedCredentials {
        let verified = self.with_state(|call| {
            let Subject { ref account, superuser, weak, .. } = call.subject;
            let shows = [format!("site:{site}/{account}").into(), format!("account:{account}").into()].into();
            let credentials = (*call.credentials).clone();
            VerifiedCredentials(Arc::new(Credentials {
                shows,
                is_owner: superuser,
                is_in_group: false,
                weak,
                ..credentials
            }))
        });
        verified.unwrap_or_default()
    }

    fn with_state<T>(&self, work: impl FnOnce(&mut CallState) -> T) -> Option<T> {
        self.0.as_ref().map(|call| work(&mut lock(call)))
    }
}

impl CallState {
    fn mode(&self) -> AccessMode {
        self.gate.mode(&self.rules)
    }

    fn identify(&mut self) -> Result<(), AccessError> {
        self.subject = self.subject_under(&self.rules.clone())?;
        Ok(())
    }

    /// Identifies the caller under these rules. That counts as a use of its key (A16).
    fn subject_under(&mut self, rules: &AccessState) -> Result<Subject, AccessError> {
        if let Some(id) = self.credentials.shows.first().and_then(|credential| credential.strip_prefix("key:")) {
            self.gate.expiry.record_key_use(id);
        }
        rules.identify(&self.credentials, wall()).map_err(|error| self.refuse_key(error))
    }

    fn recheck(&mut self, rules: Arc<AccessState>) -> Result<(), AccessError> {
        if rules.revision <= self.rules.revision {
            // A key expires without a change of the rules.
            return if self.credentials.proven { self.identify() } else { Ok(()) };
        }
        (self.rules, self.path_filter) = (rules, None);
        self.identify()?;
        self.needs.clone().iter().try_for_each(|need| self.check_need(need))
    }

    fn require(&mut self, need: Need) -> Result<(), AccessError> {
        self.check_need(&need)?;
        self.needs.push(need);
        Ok(())
    }

    fn check_need(&mut self, need: &Need) -> Result<(), AccessError> {
        let Some(unmet) = self.rules.unmet_need(&self.subject, need) else { return Ok(()) };
        self.on_unmet_need(&self.rules.clone(), &self.subject.clone(), need, &unmet)
    }

    /// Adds an unmet need to the report, and refuses the call if the mode requires it.
    fn on_unmet_need(
        &mut self,
        rules: &AccessState,
        subject: &Subject,
        need: &Need,
        unmet: &Need,
    ) -> Result<(), AccessError> {
        let (author, mode) = (self.gate.author(&self.credentials, subject), self.gate.mode(rules));
        self.gate.report.record((author.clone(), &self.method.name, unmet.to_string()), &self.credentials, need);
        if !self.credentials.is_held_to_rules(mode) {
            self.decision = self.decision.max(Decision::Reported);
            return Ok(());
        }
        if *unmet == Need::Key {
            return Err(self.refuse_key(KeyError::Unknown));
        }
        self.decision = Decision::Refused;
        self.gate.audit.record_refusal(author, format!("{} without {unmet}", self.method.name));
        let hint = remedy::hint(rules, subject, unmet, self.gate.options.upper_level.as_deref());
        let caller = match &*subject.credential {
            "" => format!("account {}", subject.account),
            credential => format!("account {} ({credential})", subject.account),
        };
        Err(AccessError::Denied { account: subject.account.clone(), caller, lacks: unmet.to_string(), hint })
    }

    fn refuse_key(&mut self, error: KeyError) -> AccessError {
        // The client may have a new certificate by now, which it shows only on a new connection (A16).
        self.reconnect.iter().for_each(CancellationToken::cancel);
        self.decision = Decision::Refused;
        let credential = self.credentials.shows.first().cloned().unwrap_or_default();
        let author = Author { account: ANONYMOUS.into(), credential, ..self.author() };
        self.gate.audit.record_refusal(author, format!("{}: {error}", self.method.name));
        error.into()
    }

    /// Returns the caller's limits. Local root has none, so that it can always change the limits.
    fn limits(&self) -> quorate_core::access::AccountLimits {
        if self.subject.superuser { <_>::default() } else { self.rules.limits(&self.subject.account) }
    }

    fn author(&self) -> Author {
        self.gate.author(&self.credentials, &self.subject)
    }
}

impl Drop for CallState {
    fn drop(&mut self) {
        self.gate.metrics.access().count_decision(self.method.right_name(), self.decision);
    }
}
