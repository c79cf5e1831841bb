//! What the services share.

pub mod certainty;
pub mod coalesced;
pub mod context;
pub mod coordination;
pub mod cursor;
pub mod database;
pub mod deadline;
pub mod departure;
pub mod error;
pub mod events;
mod features;
pub mod follower;
pub mod implicit;
pub mod leader;
pub mod map;
pub mod memory;
pub mod news;
pub mod page;
pub mod present;
pub mod quorum;
pub mod reasons;
pub mod relay;
pub mod request;
pub mod retry;
pub mod settings;
mod values;
pub mod watch;
