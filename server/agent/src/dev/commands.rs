//! Example commands that `quorated dev` prints, ready to be pasted.

use std::path::Path;

use super::plan::{Certificates, NodePlan, quoted};

/// Returns commands for the API and HTTP of a node, and a command that kills the process `pid`; one per line,
/// indented.
pub(super) fn examples(node: &NodePlan, certificates: Option<&Certificates>, pid: u32) -> String {
    let (api, http) = (node.api, node.http);
    let mut lines = match certificates {
        None => vec![
            format!("quorate status --endpoint {api}"),
            format!("quorate quorum --endpoint {api}"),
            format!("quorate events --follow --endpoint {api}"),
            format!("quorate lock demo --endpoint {api} -- sleep 10"),
            format!("grpcurl -plaintext {api} quorate.v1.MembershipService/GetView"),
            format!(
                "buf curl --protocol grpc --http2-prior-knowledge http://{api}/quorate.v1.MembershipService/GetView"
            ),
        ],
        Some(certificates) => tls_examples(node, certificates),
    };
    lines.extend([format!("curl http://{http}/readyz"), format!("kill -9 {pid}")]);
    lines.into_iter().map(|line| format!("  {line}\n")).collect()
}

fn tls_examples(node: &NodePlan, Certificates { ca, client }: &Certificates) -> Vec<String> {
    let api = node.api;
    let path = |path: &Path| quoted(&path.display().to_string());
    let (ca, certificate, key) = (path(ca), path(&client.certificate), path(&client.key));
    vec![
        format!("export QUORATE_TLS_CA={ca} QUORATE_TLS_CERTIFICATE={certificate} QUORATE_TLS_KEY={key}"),
        format!("quorate status --endpoint {api}"),
        format!("quorate events --follow --endpoint {api}"),
        format!("grpcurl -cacert {ca} -cert {certificate} -key {key} {api} quorate.v1.MembershipService/GetView"),
        format!(
            "buf curl --protocol grpc --cacert {ca} --cert {certificate} --key {key} \
             https://{api}/quorate.v1.MembershipService/GetView"
        ),
    ]
}
