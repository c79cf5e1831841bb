//! System tests of access control, with real agents.

mod audit;
mod credentials;
mod etcd;
mod identities;
mod limits;
mod modes;
mod ports;
mod services;
mod sites;
mod spaces;
mod support;
