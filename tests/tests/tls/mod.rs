//! System tests of TLS between real agents, and between clients and agents.

mod admission;
mod clients;
mod damage;
mod files;
mod modes;
mod peers;
mod secret;
mod support;
