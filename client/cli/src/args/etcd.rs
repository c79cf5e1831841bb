//! Arguments of the command that copies an etcd.

use std::path::PathBuf;

use clap::Args;

pub const COPY_EXAMPLES: &str = "\
The command reads all keys at one revision into TMPDIR, and then stores them with their revisions and leases. It changes \
nothing in etcd. Stop the clients of etcd first: the command fails if they change keys meanwhile. Each lease starts its time again.

Examples:
  quorate value copy-etcd --from 10.0.0.1:2379 --dry-run
  quorate value copy-etcd --from https://10.0.0.1:2379 --from-ca ca.crt --from-certificate client.crt --from-key client.key
  quorate value copy-etcd --from 10.0.0.1:2379 --prefix /service/ --replace";

/// Flags of `value copy-etcd`.
#[derive(Debug, Args)]
#[expect(clippy::struct_excessive_bools, reason = "independent flags")]
pub struct CopyArgs {
    /// Address of etcd; several with commas between them
    #[arg(long, value_name = "HOST:PORT", required = true, value_delimiter = ',')]
    pub from: Vec<String>,
    /// PEM file of the authority that signed etcd's certificate
    #[arg(long, value_name = "FILE")]
    pub from_ca: Option<PathBuf>,
    /// PEM file of a client certificate for etcd
    #[arg(long, value_name = "FILE", requires_all = ["from_ca", "from_key"])]
    pub from_certificate: Option<PathBuf>,
    /// PEM file of its private key
    #[arg(long, value_name = "FILE", requires = "from_certificate")]
    pub from_key: Option<PathBuf>,
    /// User in etcd
    #[arg(long, value_name = "NAME", requires = "from_password_file")]
    pub from_user: Option<String>,
    /// File with the password of that user in its first line; - for standard input
    #[arg(long, value_name = "FILE", requires = "from_user")]
    pub from_password_file: Option<PathBuf>,
    /// Copy only the keys with this prefix, and their leases
    #[arg(long, default_value = "", hide_default_value = true)]
    pub prefix: String,
    /// Delete all keys and leases that etcd's clients have in this cluster, whatever their prefix is
    #[arg(long)]
    pub replace: bool,
    /// Accept a copy that lacks the changes which etcd gets while the command runs
    #[arg(long)]
    pub allow_changed_source: bool,
    /// Only read and check the keys; needs no agent
    #[arg(long)]
    pub dry_run: bool,
    /// Do not ask for confirmation
    #[arg(short, long)]
    pub yes: bool,
}
