//! Text output for node keys and open invitations.

use prost_types::Timestamp;
use quorate::v1;

use crate::output::{Paint, Tone, lines};
use crate::words::{clean, time};

/// Number of digits shown of a fingerprint.
const DIGITS: usize = 16;

/// The output of `node keys`.
pub fn keys(answer: &v1::GetAdmissionResponse, paint: Paint) -> String {
    let short = |fingerprint: &str| clean(fingerprint.get(..DIGITS).unwrap_or(fingerprint));
    let when = |at: Option<Timestamp>| at.as_ref().and_then(time).unwrap_or_default();
    let mut table = paint.table(["NODE", "KEY", "HAD CA KEY", "STATE"]);
    let mut row = |cells: [&str; 4], tone| {
        table.add_row(cells.map(|text| paint.cell(text, tone)));
    };
    for key in &answer.keys {
        let had = if key.had_authority_key { "yes" } else { "no" };
        let state = format!("admitted {}", when(key.admit_time));
        row([&key.node_name, &short(&key.fingerprint), had, &state], Tone::Plain);
    }
    for open in &answer.invitations {
        row([&open.node_name, "-", "-", &format!("invited until {}", when(open.expire_time))], Tone::Middling);
    }
    for name in &answer.members_without_key {
        row([name, "-", "-", "member without a key"], Tone::Bad);
    }
    let authority = short(&answer.authority_fingerprint);
    format!("CA {authority}, generation {}\n{}", answer.authority_generation, lines(&table))
}
