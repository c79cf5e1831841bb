//! Access rules of a scenario.

use std::collections::BTreeMap;

use anyhow::{Context, Result};
use quorate::v1::{self, access_service_client::AccessServiceClient};
use serde::Deserialize;
use tonic::{Request, transport::Channel};

/// The runner's own account.
const RUNNER: &str = "runner";

/// The rules of a step `enforce`.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Rules {
    /// The rights of each account.
    accounts: BTreeMap<String, Vec<String>>,
    /// The owner of each space: a path and all paths below it.
    spaces: BTreeMap<String, String>,
}

/// Enforced rules, with one key for each account.
pub struct EnforcedRules {
    service: AccessServiceClient<Channel>,
    keys: BTreeMap<String, v1::CreateAccessKeyResponse>,
}

impl EnforcedRules {
    /// Applies the rules through an agent, and creates the keys.
    pub async fn new(endpoint: &str, Rules { mut accounts, spaces }: Rules) -> Result<Self> {
        let channel = Channel::from_shared(format!("http://{endpoint}"))?.connect().await?;
        let mut this = Self { service: AccessServiceClient::new(channel), keys: BTreeMap::new() };
        accounts.insert(RUNNER.to_owned(), vec!["root".to_owned()]);
        let account = |(name, may)| v1::Account { name, may, ..Default::default() };
        let rules = Some(v1::AccessRules {
            accounts: accounts.clone().into_iter().map(account).collect(),
            spaces: spaces.into_iter().map(|(path, owner)| v1::Space { path, owner, ..Default::default() }).collect(),
        });
        this.service.apply_access_rules(v1::ApplyAccessRulesRequest { rules, ..Default::default() }).await?;
        for account in accounts.into_keys() {
            let request = v1::CreateAccessKeyRequest { account: account.clone(), ttl: None };
            this.keys.insert(account, this.service.create_access_key(request).await?.into_inner());
        }
        Ok(this)
    }

    /// Each account with its key.
    pub fn keys(&self) -> impl Iterator<Item = (&str, &str)> {
        self.keys.iter().map(|(account, key)| (account.as_str(), key.secret.as_str()))
    }

    /// Revokes the key of an account.
    pub async fn revoke(&mut self, account: &str) -> Result<()> {
        let key = self.keys.get(account).and_then(|created| created.key.clone()).context("there is no such account")?;
        let request = self.as_root(v1::RevokeAccessKeyRequest { key_id: key.key_id })?;
        self.service.revoke_access_key(request).await?;
        Ok(())
    }

    fn as_root<M>(&self, message: M) -> Result<Request<M>> {
        let mut request = Request::new(message);
        request.metadata_mut().insert("authorization", format!("Bearer {}", self.keys[RUNNER].secret).parse()?);
        Ok(request)
    }
}
