//! Text output for node keys and open invitations.

use prost_types::Timestamp;
use quorate::v1;

use crate::formatting::{escape, rfc3339};
use crate::output::{Paint, Tone, render_table};

/// Number of digits shown of a fingerprint.
const FINGERPRINT_DIGITS: usize = 16;

/// The output of `node keys`.
pub fn keys(response: &v1::GetAdmissionResponse, paint: Paint) -> String {
    let abbreviate = |fingerprint: &str| escape(fingerprint.get(..FINGERPRINT_DIGITS).unwrap_or(fingerprint));
    let time_text = |timestamp: Option<Timestamp>| timestamp.as_ref().and_then(rfc3339).unwrap_or_default();
    let mut table = paint.table(["NODE", "KEY", "HAD CA KEY", "STATE"]);
    let mut add_row = |cells: [&str; 4], tone| {
        table.add_row(cells.map(|text| paint.cell(text, tone)));
    };
    for key in &response.keys {
        let had_ca_key = if key.had_authority_key { "yes" } else { "no" };
        let state = format!("admitted {}", time_text(key.admit_time));
        add_row([&key.node_name, &abbreviate(&key.fingerprint), had_ca_key, &state], Tone::Plain);
    }
    for invitation in &response.invitations {
        add_row(
            [&invitation.node_name, "-", "-", &format!("invited until {}", time_text(invitation.expire_time))],
            Tone::Warning,
        );
    }
    for name in &response.members_without_key {
        add_row([name, "-", "-", "member without a key"], Tone::Bad);
    }
    let authority = abbreviate(&response.authority_fingerprint);
    format!("CA {authority}, generation {}\n{}", response.authority_generation, render_table(&table))
}
