//! Harms that a command does only when a flag accepts them by name. `--yes` accepts none of them.

use crate::failure::Failure;
use crate::output::Output;

/// A harm that a command would do.
pub struct Risk {
    /// The kind of the warning that remains when the risk is accepted.
    pub kind: &'static str,
    pub text: String,
    pub flag: &'static str,
    pub is_accepted: bool,
}

/// Fails with all risks that are not accepted, so that one more attempt is enough. Otherwise warns of each risk.
/// `outcome` tells the user what a refusal means.
pub fn check(out: &Output, outcome: &str, risks: impl IntoIterator<Item = Risk>) -> Result<(), Failure> {
    let (accepted, refused): (Vec<_>, Vec<_>) = risks.into_iter().partition(|risk| risk.is_accepted);
    if !refused.is_empty() {
        let texts = Vec::from_iter(refused.iter().map(|risk| format!("{} ({} accepts that)", risk.text, risk.flag)));
        return Err(Failure::Risky(format!("{outcome}: {}", texts.join("; "))));
    }
    accepted.iter().for_each(|risk| out.warn(risk.kind, &risk.text));
    Ok(())
}
