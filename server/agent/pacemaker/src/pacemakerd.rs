//! `pacemakerd`: only its version. Without one, resource agents take the host name for the name of the node.

use clap::Parser;

use crate::{environment::Environment, failure::Failure, options};

/// The release of Pacemaker whose commands the stand-ins follow.
pub(crate) const VERSION: &str = "2.1.5";

#[derive(Parser)]
struct Pacemakerd {
    #[arg(short = 'F', long)]
    features: bool,
}

/// Returns the output of `--version`. Resource agents expect the word "Pacemaker" in one line only.
pub(crate) fn version() -> String {
    format!("Pacemaker {VERSION}\nStand-in of Quorate {}\n", env!("CARGO_PKG_VERSION"))
}

pub(crate) fn run(arguments: &[String], environment: &Environment) -> Result<String, Failure> {
    let Pacemakerd { features: true } = options::parse(arguments)? else {
        return Err(Failure::unsupported("calls other than --version and --features"));
    };
    let supported = environment.feature_set().map(|set| format!(" Supporting v{set}:\n")).unwrap_or_default();
    Ok(format!("Pacemaker {VERSION} (Build: quorate-{})\n{supported}", env!("CARGO_PKG_VERSION")))
}
