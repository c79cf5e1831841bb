//! `quorate access`.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Subcommand};

use crate::rules::OthersAccess;

pub(super) const ACCESS_EXAMPLES: &str = "\
Without a command, shows the mode, the accounts, the spaces and the keys.

Examples:
  quorate access whoami
  quorate access grant os:alice see use
  quorate access certificate create deploy deploy.pem --may see,use
  quorate access why alice AcquireLock db/migrate
  quorate access rules > rules.toml
  quorate access apply rules.toml --dry-run";

const GRANT_EXAMPLES: &str = "\
Rights: see, use, operate, operate:SERVICE, define:USER, root. An account replaces the default
rights of a service or a member of the group `quorate`, so their first grant must include see and use.

Examples:
  quorate access grant os:alice see use
  quorate access grant service:web see use operate:db
  quorate access grant deploy --group dba";

const CERTIFICATE_EXAMPLES: &str = "\
A certificate is an access key: `quorate access key` lists and revokes it. Its file also has its
private key and the cluster's CA: give it as --tls-ca, --tls-certificate and --tls-key.

Examples:
  quorate access certificate create deploy deploy.pem --may see,use
  quorate access certificate renew deploy.pem";

const RULES_EXAMPLE: &str = r#"A file with rules:
  [accounts.alice]
  shows = ["os:alice", "uri:spiffe://prod/alice"]
  groups = ["dba"]
  may = ["see", "use", "operate:db", "define:web"]
  limits = { sessions = 100, requests_per_second = 1000 }

  [spaces.db]
  owner = "service:db"
  group = "dba"
  others = "see""#;

#[derive(Debug, Args)]
pub struct AccessArgs {
    #[command(subcommand)]
    pub action: Option<AccessAction>,
}

#[derive(Debug, Subcommand)]
pub enum AccessAction {
    /// Show your account, credentials and rights
    Whoami,
    /// Print the rules as a file for `apply`
    Rules,
    /// List the calls that the rules refuse, or would refuse if they were enforced
    Report {
        /// Print the rules with the rights added that these calls need
        #[arg(long)]
        as_rules: bool,
    },
    /// Replace all accounts and spaces with those of a file
    #[command(after_help = RULES_EXAMPLE)]
    Apply {
        /// The rules (TOML); - for standard input
        file: PathBuf,
        /// Show the changes, but change nothing
        #[arg(long)]
        dry_run: bool,
        /// Only if this is the current revision
        #[arg(long, value_name = "REVISION")]
        expected_revision: Option<u64>,
        /// Do not ask before accounts or spaces are removed
        #[arg(short, long)]
        yes: bool,
    },
    /// Give rights or groups to an account; makes the account if there is none
    #[command(after_help = GRANT_EXAMPLES)]
    Grant(GrantArgs),
    /// Take rights or groups from an account
    Revoke(GrantArgs),
    /// Enforce the rules also at agents with access.mode = "open"
    Enforce,
    /// Check that the rules are enforced
    Confirm,
    /// Let everybody do everything at agents with access.mode = "open"
    Open,
    /// Explain whether enforced rules allow a call; exit code 12 if they do not
    Why {
        /// An account, or a credential such as os:alice
        account: String,
        /// A method of the API, such as AcquireLock
        method: String,
        /// The path; for ControlService the service, for ApplyServices the user
        path: Option<String>,
    },
    /// Create, list, enable and revoke access keys
    #[command(subcommand)]
    Key(KeyAction),
    /// Create and renew client certificates of the cluster's own CA
    #[command(subcommand, after_help = CERTIFICATE_EXAMPLES)]
    Certificate(CertificateAction),
    /// Change one space inside a space that you own
    #[command(subcommand)]
    Space(SpaceAction),
}

#[derive(Debug, Args)]
pub struct GrantArgs {
    /// An account, or a credential such as os:alice or service:web
    pub who: String,
    /// The rights, such as see and use
    #[arg(value_name = "RIGHT", value_delimiter = ',', required_unless_present = "groups")]
    pub rights: Vec<String>,
    /// A group, for spaces; may be given several times
    #[arg(long = "group", value_name = "GROUP")]
    pub groups: Vec<String>,
}

#[derive(Debug, Subcommand)]
pub enum KeyAction {
    /// Create a key and print it; it cannot be shown again
    Create {
        /// An account of the rules
        account: String,
        /// How long the key is valid, 1s to 3660d
        #[arg(long, value_name = "DURATION", value_parser = humantime::parse_duration, default_value = "90d")]
        ttl: Duration,
    },
    /// List the keys
    List,
    /// Enable keys that the restore of another cluster's backup has brought
    Enable {
        /// The ids of the keys, as `list` shows them
        #[arg(required = true, value_name = "ID")]
        ids: Vec<String>,
    },
    /// Revoke a key
    Revoke {
        /// The id of the key, as `list` shows it
        id: String,
    },
}

#[derive(Debug, Subcommand)]
pub enum CertificateAction {
    /// Write a file with all that a program on another machine needs: a private key, its certificate and the CA
    Create {
        /// An account of the rules, or with --may a new one
        account: String,
        /// The file to write, which only its owner can read; - for standard output
        file: PathBuf,
        /// Make the account, with these rights, such as see,use. One that exists must have exactly these
        #[arg(long, value_name = "RIGHT", value_delimiter = ',')]
        may: Vec<String>,
        /// How long the certificate is valid, 1s to 3660d
        #[arg(long, value_name = "DURATION", value_parser = humantime::parse_duration, default_value = "90d")]
        ttl: Duration,
        /// Overwrite the file if it exists
        #[arg(long)]
        force: bool,
    },
    /// Renew the certificate in a file, once a third of its time is over; connect with that certificate, or as root
    Renew {
        /// The file that `create` wrote
        file: PathBuf,
    },
}

#[derive(Debug, Subcommand)]
pub enum SpaceAction {
    /// Create or replace a space
    Set {
        /// The path that it protects, with all paths below it
        path: String,
        /// The account that owns it
        #[arg(long, value_name = "ACCOUNT")]
        owner: String,
        /// A group that may use it
        #[arg(long)]
        group: Option<String>,
        /// Access of other accounts
        #[arg(long, value_enum, default_value_t)]
        others: OthersAccess,
    },
    /// Remove a space; its paths then belong to the space around it
    Remove {
        /// Its path
        path: String,
    },
}
