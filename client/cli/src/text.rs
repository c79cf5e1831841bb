//! Human-readable output: formats the responses of agents as text and tables.

pub mod access;
pub mod admission;
pub mod agent;
pub mod backup;
pub mod coordination;
pub mod etcd;
pub mod event;
pub mod fencing;
pub mod history;
pub mod links;
pub mod members;
pub mod nodes;
pub mod quorum;
pub mod recovery;
pub mod roles;
pub mod services;
pub mod sites;
pub mod status;
pub mod upgrade;
pub mod values;
