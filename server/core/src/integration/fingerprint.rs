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
            disk_faults,
            form_until,
            has_slow_peer,
            peers,
            reports,
            reach_states,
            unconnected,
            evictions,
            unresponsive,
            trusted_at,
            urgent,
            late_at,
            silences_until,
            discovered,
            watched,
            current,
            in_view,
            stable,
            promised,
            resume_deadline,
            last_report: _,
            history,
            foreign_views,
            foreign_version: _,
            unforwarded_views,
            overlay: _,
            last_map_inputs,
            map,
            large_size,
            ranking,
            stage,
            skipped,
            timer_token: _,
            last_write,
            durable_write,
            batch_armed,
            pacing: _,
            beats_since_check: _,
            leaving,
            departed,
        } = self;
        let is_map_current = last_map_inputs.as_ref() == Some(&self.map_inputs());
        (me, peers, reports, reach_states, unconnected, evictions, unresponsive, discovered, watched).hash(state);
        (cluster, founding, suffrage, features_used, disk_faults).hash(state);
        (late_at, form_until, trusted_at, urgent, silences_until, batch_armed, leaving, departed).hash(state);
        (current, in_view, stable, promised, last_write, durable_write, history, foreign_views).hash(state);
        (is_map_current, map, ranking, stage, skipped, resume_deadline, has_slow_peer, unforwarded_views, large_size)
            .hash(state);
    }
}
