//! A fingerprint of all state that decides how a node behaves. Two nodes with equal fingerprints react equally to all
//! further events, so the model checker recognises states that it has explored.
//!
//! The fingerprint omits the settings, which never change, and values that follow from other fields or only have to be
//! unique: numbers of nodes, the overlay, versions, tokens, and the counters that spread work over time. The
//! destructuring names every field, so each new field must be included or omitted on purpose.

use core::hash::{Hash, Hasher};

use super::Integration;

impl Hash for Integration {
    fn hash<H: Hasher>(&self, state: &mut H) {
        let Self {
            me,
            settings: _,
            cluster,
            founding,
            suffrage,
            features_used,
            form_until,
            peers,
            reports,
            reach_states: marks,
            unconnected,
            evictions,
            unresponsive,
            trusted_at: expected,
            urgent,
            silences_until,
            discovered: sought,
            watched,
            current,
            in_view,
            stable,
            promised,
            resume_deadline: resuming,
            last_report: _,
            history,
            foreign_views: foreign,
            foreign_version: _,
            overlay: _,
            last_map_inputs: looked_at,
            map,
            ranking: order,
            stage,
            skipped: passed_over,
            timer_token: _,
            last_write: writes,
            durable_write: durable,
            batch_armed: batch_due,
            last_flood: _,
            beats_since_check: _,
            leaving,
            departed,
        } = self;
        let is_map_current = looked_at.as_ref() == Some(&self.map_inputs());
        (me, peers, reports, marks, unconnected, evictions, unresponsive, sought, watched).hash(state);
        (cluster, founding, suffrage, features_used).hash(state);
        (form_until, expected, urgent, silences_until, batch_due, leaving, departed).hash(state);
        (current, in_view, stable, promised, writes, durable, history, foreign).hash(state);
        (is_map_current, map, order, stage, passed_over, resuming).hash(state);
    }
}
