//! Environment variables that list the locks, elections and names that a command runs under, with their fencing tokens.

use std::time::Duration;

use quorate::{Client, Error, v1};
use tokio::time::timeout;

use crate::app::App;
use crate::edits::held_under;
use crate::failure::Failure;
use crate::formatting::escape;
use crate::risk::{self, Risk};
use crate::text::coordination::token;

/// Variable with a line `TOKEN CLUSTER PATH` for each grant, the outermost first. Paths have no line breaks.
/// `CLUSTER` is `NAME/UID`, since two clusters may have one name. The uid is empty if the agent did not report it.
const HELD_VARIABLE: &str = "QUORATE_HELD";
/// Offset of the part of a uid that a forced cluster keeps.
const UID_ORIGIN_OFFSET: usize = 19;
/// Time for which the start of a command waits for the uid.
const UID_TIMEOUT: Duration = Duration::from_millis(500);

/// One line of [`HELD_VARIABLE`].
struct Fence<'a> {
    token: &'a str,
    cluster: &'a str,
    path: &'a str,
}

impl<'a> Fence<'a> {
    fn parse(line: &'a str) -> Result<Self, Failure> {
        match line.splitn(3, ' ').collect::<Vec<_>>()[..] {
            [token, cluster, path] => Ok(Self { token, cluster, path }),
            _ => Err(Failure::Usage(format!("{HELD_VARIABLE} has {line:?}, which is not TOKEN CLUSTER PATH"))),
        }
    }

    fn belongs_to(&self, (name, uid): &(String, String)) -> bool {
        let (own_name, own_uid) = self.cluster.split_once('/').unwrap_or((self.cluster, ""));
        // A forced cluster must refuse the grants of the cluster that it has replaced.
        own_name == name
            && own_uid
                .get(UID_ORIGIN_OFFSET..)
                .zip(uid.get(UID_ORIGIN_OFFSET..))
                .is_none_or(|(own, other)| own == other)
    }
}

/// Returns the name and the uid of the cluster.
async fn cluster_identity(client: &Client) -> Result<(String, String), Error> {
    let response = client.quorum().await?;
    Ok((response.header.unwrap_or_default().cluster_id, response.quorum.unwrap_or_default().cluster_uid))
}

/// Returns the variable for a command that runs under one more grant than this program.
pub async fn held_variable_with(
    client: &Client,
    path: &str,
    grant_token: Option<&v1::Token>,
    header: Option<&v1::ResponseHeader>,
) -> (&'static str, String) {
    let outer = env_variable(HELD_VARIABLE).map(|outer| outer + "\n").unwrap_or_default();
    let (_, uid) = timeout(UID_TIMEOUT, cluster_identity(client)).await.ok().and_then(Result::ok).unwrap_or_default();
    let name = header.map_or("", |header| &header.cluster_id);
    (HELD_VARIABLE, format!("{outer}{} {name}/{uid} {path}", token(grant_token)))
}

/// Returns the conditions of `--fenced`.
pub async fn conditions(app: &App, allow_unchecked: bool) -> Result<Vec<v1::ValueCondition>, Failure> {
    let held = env_variable(HELD_VARIABLE).unwrap_or_default();
    let mut fences = held.lines().map(Fence::parse).collect::<Result<Vec<_>, _>>()?;
    // A script may set only these variables.
    let name = ["QUORATE_LOCK", "QUORATE_ELECTION", "QUORATE_NAME"].into_iter().find_map(env_variable);
    let unlisted =
        name.zip(env_variable("QUORATE_TOKEN").filter(|token| fences.iter().all(|fence| fence.token != token)));
    // A cluster can check only its own grants, not the grants of a level above it.
    let mut foreign = Vec::new();
    if !fences.is_empty() {
        let cluster = cluster_identity(&app.client).await?;
        foreign.extend(fences.extract_if(.., |fence| !fence.belongs_to(&cluster)));
    }
    fences.extend(unlisted.iter().map(|(path, token)| Fence { token, cluster: "", path }));
    if fences.is_empty() {
        let text = "--fenced needs QUORATE_LOCK and QUORATE_TOKEN of this cluster, as `quorate lock NAME -- COMMAND` sets them";
        return Err(Failure::Usage(text.to_owned()));
    }
    let risks = foreign.iter().map(|fence| Risk {
        kind: "unchecked_grant",
        text: escape(&format!("'{}' is a grant of another cluster or level, and may have been lost", fence.path)),
        flag: "--allow-unchecked-grants",
        is_accepted: allow_unchecked,
    });
    risk::check(&app.out, "nothing was changed", risks)?;
    fences.iter().map(|fence| held_under(fence.path, fence.token).map_err(Failure::Usage)).collect()
}

fn env_variable(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.is_empty())
}

#[cfg(test)]
mod tests {
    use super::Fence;

    #[test]
    fn grant_is_checked_by_its_cluster_and_by_forced_successors() {
        let fence = Fence { token: "1.1", cluster: "shop/ab0bf04d-5d8e-3eeb-87b8-c151fa69afa9", path: "a" };
        let belongs_to = |uid: &str| fence.belongs_to(&("shop".to_owned(), uid.to_owned()));
        assert!(belongs_to("b72e4544-1040-3eec-87b8-c151fa69afa9") && belongs_to(""));
        assert!(!belongs_to("b72e4544-1040-3d4c-5177-544ccc698e38"));
    }
}
