//! System tests of sessions, names, locks, elections, barriers and events, with real agents.

mod barriers;
mod defaults;
mod events;
mod fencing;
mod grants;
mod sessions;
mod silence;
mod streamed;
mod watchers;
