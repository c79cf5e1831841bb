//! `quorate access certificate`: client certificates of the cluster's own CA. One file has the private key, the certificate and the
//! CA, so a program needs nothing else, and a renewal replaces all at once.

use std::io::Write;
use std::net::SocketAddr;
use std::os::unix::fs::{MetadataExt, fchown};
use std::path::Path;

use quorate::v1;
use rcgen::{CertificateParams, KeyPair, PKCS_ECDSA_P256_SHA256};
use serde_json::json;

use super::grant;
use crate::app::App;
use crate::args::CertificateAction;
use crate::failure::Failure;
use crate::files::{self, unusable};
use crate::formatting::{escape, rfc3339};
use crate::json::access as json;

const KEY_BEGIN: &str = "-----BEGIN PRIVATE KEY-----";
const CERTIFICATE_BEGIN: &str = "-----BEGIN CERTIFICATE-----";

pub async fn run(app: App, action: CertificateAction) -> Result<(), Failure> {
    match action {
        CertificateAction::Create { account, file, may, ttl, force } => {
            let key_pair = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256).map_err(|error| unusable(&file, error))?;
            let request = signing_request(&key_pair, &file)?;
            let issue = async |mut output: &std::fs::File| {
                // A cluster without a CA fails here, before the rules change.
                let authority = authority(&app).await?;
                if !may.is_empty() {
                    grant::change(&app.client, |rules| rules.ensure_account(&account, &may).map_err(Failure::Usage))
                        .await?;
                }
                let response = app.client.create_certificate(&account, &request, ttl).await?;
                output.write_all((key_pair.serialize_pem() + &response.certificate + &authority).as_bytes())?;
                Ok(response.key.unwrap_or_default())
            };
            if files::is_stdio(&file) {
                issue(&files::private_stdout()?).await?;
                eprint!("{}", usage(&app, &format!("{account}.pem")).await);
                return Ok(());
            }
            let key = files::create(&file, force, issue).await?;
            if !app.out.is_json() {
                eprint!("{}", usage(&app, &file.file_name().unwrap_or_default().to_string_lossy()).await);
            }
            report(app, &file, key)
        }
        CertificateAction::Renew { file: given_path } => {
            let file = given_path.canonicalize().map_err(|error| unusable(&given_path, error))?;
            let text = crate::definition::read_text(&file).map_err(|error| unusable(&file, error))?;
            let (key_pair, metadata) = (read_key(&text, &file)?, file.metadata()?);
            let response = app.client.renew_certificate(&signing_request(&key_pair, &file)?).await?;
            // An account without the right `see` keeps the CA that it has.
            let kept =
                || text.match_indices(CERTIFICATE_BEGIN).nth(1).map_or("", |(start, _)| &text[start..]).to_owned();
            let authority = authority(&app).await.unwrap_or_else(|_| kept());
            let write = async |mut output: &std::fs::File| {
                // Root may renew the file of another user.
                fchown(output, Some(metadata.uid()), Some(metadata.gid()))?;
                output.set_permissions(metadata.permissions())?;
                Ok(output.write_all((key_pair.serialize_pem() + &response.certificate + &authority).as_bytes())?)
            };
            files::create(&file, true, write).await?;
            report(app, &given_path, response.key.unwrap_or_default())
        }
    }
}

/// Returns the certificate of the cluster's CA.
async fn authority(app: &App) -> Result<String, Failure> {
    let certificate = app.client.admission().await?.authority_certificate;
    let missing = || Failure::NotRecovered("the leader does not have the key of the CA yet: try again".to_owned());
    Some(certificate).filter(|certificate| !certificate.is_empty()).ok_or_else(missing)
}

/// Returns the lines with which programs use a file of this name.
async fn usage(app: &App, name: &str) -> String {
    let agent = app.client.agent().await.ok().and_then(|response| response.agent).unwrap_or_default();
    let is_reachable = |address: SocketAddr| !address.ip().is_loopback() && !address.ip().is_unspecified();
    let address = Some(agent.api_address.as_str()).filter(|text| text.parse().map_or(!text.is_empty(), is_reachable));
    let (file, endpoint) = (shlex::try_quote(name).unwrap_or_default(), address.unwrap_or("HOST:7401"));
    let host = endpoint.rsplit_once(':').map_or(endpoint, |(host, _)| host);
    let mut lines = vec![
        format!(
            "Copy {file} to the program's machine. There, for the CLI, grpcurl, etcd's clients, and an SDK such as Python's:"
        ),
        format!(
            "  export QUORATE_ENDPOINTS={endpoint} QUORATE_TLS_CA={file} QUORATE_TLS_CERTIFICATE={file} QUORATE_TLS_KEY={file}"
        ),
        format!("  grpcurl -cacert {file} -cert {file} -key {file} {endpoint} quorate.v1.AccessService/GetCaller"),
        // etcd takes no file with a private key as its CA.
        format!(
            "  sed -n '/BEGIN CERT/,$p' {file} >quorate-ca.pem && etcdctl --cacert quorate-ca.pem --cert {file} --key {file} --endpoints https://{host}:2379 get KEY"
        ),
        format!("  Client(ClientOptions([{endpoint:?}], tls=TlsOptions({name:?}, {name:?}, {name:?})))"),
    ];
    if agent.api_address.parse().is_ok_and(|address: SocketAddr| address.ip().is_loopback()) {
        lines.push(
            "Only this machine reaches this agent now: set api.listen to an address of its network, and restart it."
                .to_owned(),
        );
    }
    lines.iter().map(|line| escape(line) + "\n").collect()
}

fn read_key(text: &str, file: &Path) -> Result<KeyPair, Failure> {
    let key_pair = text.find(KEY_BEGIN).and_then(|start| KeyPair::from_pem(&text[start..]).ok());
    key_pair.ok_or_else(|| unusable(file, "it has no private key: give the file that was written with the certificate"))
}

fn signing_request(key_pair: &KeyPair, file: &Path) -> Result<String, Failure> {
    CertificateParams::default()
        .serialize_request(key_pair)
        .and_then(|request| request.pem())
        .map_err(|error| unusable(file, error))
}

fn report(mut app: App, file: &Path, key: v1::AccessKey) -> Result<(), Failure> {
    let expiry = key.expire_time.as_ref().and_then(rfc3339).unwrap_or_default();
    let text =
        format!("{}: certificate {} of account {}, valid until {expiry}", file.display(), key.key_id, key.account);
    app.report(&json!({ "key": json::key(&key), "file": file }), &escape(&text))
}
