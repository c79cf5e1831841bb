//! Reads the keys and leases of a running etcd.

use std::collections::BTreeMap;
use std::io::Read;
use std::path::Path;
use std::time::Duration;

use futures_util::{StreamExt, TryStreamExt, stream};
use quorate::{Attempt, Client, ClientOptions, Code, Error, Safety, TlsOptions};
use quorate_proto::etcd::etcdserverpb as pb;
use quorate_proto::etcd::etcdserverpb::auth_client::AuthClient;
use quorate_proto::etcd::etcdserverpb::kv_client::KvClient;
use quorate_proto::etcd::etcdserverpb::lease_client::LeaseClient;
use tonic::metadata::AsciiMetadataValue;

use super::prefix_end;
use crate::args::etcd::CopyArgs;
use crate::failure::Failure;
use crate::files;

const TIMEOUT: Duration = Duration::from_secs(60);
/// Maximum size of a page in bytes. A larger one is read again with fewer keys.
const MAX_PAGE_BYTES: usize = 64 * 1024 * 1024;
/// Maximum number of keys in a page. etcd counts the rest of the range for each page, so pages are large.
const MAX_PAGE_KEYS: i64 = 8192;
const CONCURRENT_LEASE_READS: usize = 16;
/// etcd's error for a compacted revision. Its code is also that of a page that is too large.
const COMPACTED: &str = "required revision has been compacted";
const MAX_PASSWORD_BYTES: u64 = 4096;

/// The numbers of keys at one revision.
pub struct Census {
    pub revision: i64,
    pub count: i64,
    /// The number of keys of each lease.
    pub leased: BTreeMap<i64, i64>,
}

/// A connection to etcd.
pub struct Source {
    client: Client,
    token: Option<AsciiMetadataValue>,
    range: pb::RangeRequest,
    page_keys: i64,
}

impl Source {
    pub async fn connect(args: &CopyArgs) -> Result<Self, Failure> {
        // The placeholder keeps the client from loading this cluster's access key, which etcd must not get.
        let mut options =
            ClientOptions::new(&args.from).key("none").call_timeout(TIMEOUT).attempt_timeout(TIMEOUT / 2).rounds(2);
        if let Some(ca) = &args.from_ca {
            let pair = args.from_certificate.as_ref().zip(args.from_key.as_ref());
            options = options
                .tls(pair.into_iter().fold(TlsOptions::new(ca), |tls, (chain, key)| tls.certificate(chain, key)));
        } else if args.from.iter().any(|address| address.starts_with("https://")) {
            return Err(Failure::Usage("an address with https:// needs --from-ca".to_owned()));
        }
        let (key, range_end) = match args.prefix.as_str() {
            "" => (vec![0], vec![0]),
            prefix => (prefix.into(), prefix_end(prefix)),
        };
        let range = pb::RangeRequest { key, range_end, ..<_>::default() };
        let mut source = Self { client: Client::new(options)?, token: None, range, page_keys: 64 };
        if let Some((name, file)) = args.from_user.clone().zip(args.from_password_file.as_ref()) {
            let request = pb::AuthenticateRequest { name, password: password(file)? };
            let call = async |attempt: Attempt, request| AuthClient::new(attempt.channel()).authenticate(request).await;
            source.token = source.call(request, call).await.map_err(Failure::Etcd)?.token.parse().ok();
        }
        Ok(source)
    }

    async fn call<M: Clone, T>(
        &self,
        message: M,
        call: impl AsyncFn(Attempt, tonic::Request<M>) -> Result<tonic::Response<T>, tonic::Status>,
    ) -> Result<T, Error> {
        let request = || {
            let mut request = tonic::Request::new(message.clone());
            self.token.iter().for_each(|token| drop(request.metadata_mut().insert("token", token.clone())));
            request
        };
        self.client.call(Safety::Idempotent, |attempt| call(attempt, request())).await
    }

    async fn range(&self, request: pb::RangeRequest) -> Result<pb::RangeResponse, Error> {
        let call = async |attempt: Attempt, request| {
            KvClient::new(attempt.channel()).max_decoding_message_size(MAX_PAGE_BYTES).range(request).await
        };
        self.call(request, call).await
    }

    /// Returns the id of the cluster.
    pub async fn cluster_id(&self) -> Result<u64, Failure> {
        let first = pb::RangeRequest { range_end: Vec::new(), count_only: true, ..self.range.clone() };
        Ok(self.range(first).await.map_err(Failure::Etcd)?.header.unwrap_or_default().cluster_id)
    }

    /// Returns the current revision, and the number of keys.
    pub async fn state(&self) -> Result<(i64, i64), Failure> {
        let count =
            self.range(pb::RangeRequest { count_only: true, ..self.range.clone() }).await.map_err(Failure::Etcd)?;
        Ok((count.header.unwrap_or_default().revision, count.count))
    }

    /// Returns whether a client has changed the keys since a census. Leases expire also when all clients are stopped.
    pub async fn has_changed(&self, census: &Census) -> Result<bool, Failure> {
        let (revision, count) = self.state().await?;
        if revision == census.revision {
            return Ok(false);
        }
        let newer =
            pb::RangeRequest { min_mod_revision: census.revision + 1, limit: 1, keys_only: true, ..self.range.clone() };
        if !self.range(newer).await.map_err(Failure::Etcd)?.kvs.is_empty() {
            return Ok(true);
        }
        if count == census.count {
            return Ok(false);
        }
        let leases = self.lease_seconds(census.leased.keys().copied()).await?;
        let expired: i64 =
            census.leased.iter().filter(|(id, _)| leases.get(id) == Some(&0)).map(|(_, keys)| keys).sum();
        Ok(count < census.count - expired)
    }

    /// Reads the keys of a revision that follow a key, or the first ones.
    pub async fn page(&mut self, revision: i64, after: Option<&[u8]>) -> Result<pb::RangeResponse, Failure> {
        let key = after.map_or_else(|| self.range.key.clone(), |key| [key, &[0]].concat());
        loop {
            let request = pb::RangeRequest { key: key.clone(), revision, limit: self.page_keys, ..self.range.clone() };
            match self.range(request).await {
                Err(Error::Refused(refusal)) if refusal.message.contains(COMPACTED) => {
                    let advice = "stop its clients, and copy again";
                    return Err(Failure::CannotCopy(format!(
                        "etcd compacted revision {revision} during the read: {advice}"
                    )));
                }
                Err(Error::Refused(refusal))
                    if matches!(refusal.code, Code::OutOfRange | Code::ResourceExhausted) && self.page_keys > 1 =>
                {
                    self.page_keys = (self.page_keys / 8).max(1);
                }
                Err(error) => return Err(Failure::Etcd(error)),
                Ok(page) => {
                    if prost::Message::encoded_len(&page) < MAX_PAGE_BYTES / 16 {
                        self.page_keys = MAX_PAGE_KEYS.min(2 * self.page_keys);
                    }
                    return Ok(page);
                }
            }
        }
    }

    /// Returns the ids of all leases.
    pub async fn lease_ids(&self) -> Result<Vec<i64>, Failure> {
        let call = async |attempt: Attempt, request| {
            LeaseClient::new(attempt.channel()).max_decoding_message_size(MAX_PAGE_BYTES).lease_leases(request).await
        };
        let leases = self.call(pb::LeaseLeasesRequest {}, call).await.map_err(Failure::Etcd)?.leases;
        Ok(leases.into_iter().map(|lease| lease.id).collect())
    }

    /// Returns the time to live of each lease in seconds; 0 if it has ended.
    pub async fn lease_seconds(&self, ids: impl IntoIterator<Item = i64>) -> Result<BTreeMap<i64, u64>, Failure> {
        let read = async |id| {
            let call =
                async |attempt: Attempt, request| LeaseClient::new(attempt.channel()).lease_time_to_live(request).await;
            let lease = self.call(pb::LeaseTimeToLiveRequest { id, keys: false }, call).await.map_err(Failure::Etcd)?;
            Ok((id, lease.granted_ttl.try_into().unwrap_or(0)))
        };
        stream::iter(ids).map(read).buffered(CONCURRENT_LEASE_READS).try_collect().await
    }
}

/// Reads the first line of a file.
fn password(path: &Path) -> Result<String, Failure> {
    let mut bytes = Vec::new();
    let read = files::open(path).and_then(|file| file.take(MAX_PASSWORD_BYTES).read_to_end(&mut bytes));
    read.map_err(|error| files::unusable(path, error))?;
    let text = quorate_text::decode(&bytes).map_err(|error| files::unusable(path, error))?;
    let line = text.lines().next().filter(|line| !line.is_empty());
    line.map(str::to_owned).ok_or_else(|| files::unusable(path, "its first line must be the password"))
}
