//! `quorate access certificate`: client certificates of the cluster's own CA. One file has the private key and the certificate, so a
//! renewal replaces both at once.

use std::io::Write;
use std::os::unix::fs::{MetadataExt, fchown};
use std::path::Path;

use quorate::v1;
use rcgen::{CertificateParams, KeyPair, PKCS_ECDSA_P256_SHA256};
use serde_json::json;

use crate::app::App;
use crate::args::CertificateAction;
use crate::failure::Failure;
use crate::files::{self, unusable};
use crate::formatting::{escape, rfc3339};
use crate::json::access as json;

const KEY_BEGIN: &str = "-----BEGIN PRIVATE KEY-----";

pub async fn run(app: App, action: CertificateAction) -> Result<(), Failure> {
    match action {
        CertificateAction::Create { account, file, ttl, force } => {
            let key_pair = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256).map_err(|error| unusable(&file, error))?;
            let request = signing_request(&key_pair, &file)?;
            let issue = async |mut output: &std::fs::File| {
                let response = app.client.create_certificate(&account, &request, ttl).await?;
                output.write_all((key_pair.serialize_pem() + &response.certificate).as_bytes())?;
                Ok(response.key)
            };
            let key = files::create(&file, force, issue).await?;
            report(app, &file, key.unwrap_or_default())
        }
        CertificateAction::Renew { file: given_path } => {
            let file = given_path.canonicalize().map_err(|error| unusable(&given_path, error))?;
            let (key_pair, metadata) = (read_key(&file)?, file.metadata()?);
            let response = app.client.renew_certificate(&signing_request(&key_pair, &file)?).await?;
            let write = async |mut output: &std::fs::File| {
                // Root may renew the file of another user.
                fchown(output, Some(metadata.uid()), Some(metadata.gid()))?;
                output.set_permissions(metadata.permissions())?;
                Ok(output.write_all((key_pair.serialize_pem() + &response.certificate).as_bytes())?)
            };
            files::create(&file, true, write).await?;
            report(app, &given_path, response.key.unwrap_or_default())
        }
    }
}

fn read_key(file: &Path) -> Result<KeyPair, Failure> {
    let text = crate::definition::read_text(file).map_err(|error| unusable(file, error))?;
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
