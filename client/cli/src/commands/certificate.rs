//! `quorate access certificate`: client certificates of the cluster's own CA. One file has the private key and the certificate, so a
//! renewal replaces both at once.

use std::io::Write;
use std::os::unix::fs::{MetadataExt, fchown};
use std::path::Path;

use quorate::v1;
use rcgen::{CertificateParams, KeyPair};
use serde_json::json;

use crate::app::App;
use crate::args::CertificateAction;
use crate::failure::Failure;
use crate::files::{self, unusable};
use crate::json::access as json;
use crate::words::{clean, time};

const KEY_BEGIN: &str = "-----BEGIN PRIVATE KEY-----";

pub async fn run(app: App, action: CertificateAction) -> Result<(), Failure> {
    match action {
        CertificateAction::Create { account, file, ttl, force } => {
            let pair = KeyPair::generate().map_err(|why| unusable(&file, why))?;
            let request = signing_request(&pair, &file)?;
            let issue = async |mut output: &std::fs::File| {
                let answer = app.client.create_certificate(&account, &request, ttl).await?;
                output.write_all((pair.serialize_pem() + &answer.certificate).as_bytes())?;
                Ok(answer.key)
            };
            let key = files::create(&file, force, issue).await?;
            report(app, &file, key.unwrap_or_default())
        }
        CertificateAction::Renew { file: given } => {
            let file = given.canonicalize().map_err(|why| unusable(&given, why))?;
            let (pair, before) = (read_key(&file)?, file.metadata()?);
            let answer = app.client.renew_certificate(&signing_request(&pair, &file)?).await?;
            let write = async |mut output: &std::fs::File| {
                // Root may renew the file of another user.
                fchown(output, Some(before.uid()), Some(before.gid()))?;
                output.set_permissions(before.permissions())?;
                Ok(output.write_all((pair.serialize_pem() + &answer.certificate).as_bytes())?)
            };
            files::create(&file, true, write).await?;
            report(app, &given, answer.key.unwrap_or_default())
        }
    }
}

fn read_key(file: &Path) -> Result<KeyPair, Failure> {
    let text = crate::definition::text(file).map_err(|why| unusable(file, why))?;
    let pair = text.find(KEY_BEGIN).and_then(|at| KeyPair::from_pem(&text[at..]).ok());
    pair.ok_or_else(|| unusable(file, "it has no private key: give the file that was written with the certificate"))
}

fn signing_request(pair: &KeyPair, file: &Path) -> Result<String, Failure> {
    CertificateParams::default()
        .serialize_request(pair)
        .and_then(|request| request.pem())
        .map_err(|why| unusable(file, why))
}

fn report(mut app: App, file: &Path, key: v1::AccessKey) -> Result<(), Failure> {
    let end = key.expire_time.as_ref().and_then(time).unwrap_or_default();
    let text = format!("{}: certificate {} of account {}, valid until {end}", file.display(), key.key_id, key.account);
    app.report(&json!({ "key": json::key(&key), "file": file }), &clean(&text))
}
