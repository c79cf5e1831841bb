//! Flags of `import`.

use std::path::PathBuf;

use clap::{ArgGroup, Args};

pub(super) const IMPORT_EXAMPLES: &str = "\
Examples:
  quorate import --corosync /etc/corosync/corosync.conf --cib cib.xml --out imported
  cibadmin --query | quorate import --cib - --out imported

The exit code is 5 if the report refuses anything. The files are written all the same.";

/// Flags of `import`.
#[derive(Debug, Args)]
#[command(group(ArgGroup::new("input").required(true).multiple(true)))]
pub struct ImportArgs {
    /// The configuration of Corosync; - is standard input
    #[arg(long, value_name = "FILE", group = "input")]
    pub corosync: Option<PathBuf>,
    /// The configuration of Pacemaker as XML; - is standard input
    #[arg(long, value_name = "FILE", group = "input")]
    pub cib: Option<PathBuf>,
    /// A new or empty folder for the files and the report
    #[arg(long, value_name = "DIR")]
    pub out: PathBuf,
}
