//! System tests with bad and excessive input of every kind: each gets a clear response, and harms no other client (L1).

mod bytes;
mod clients;
mod config;
mod coordination;
mod database;
mod files;
mod hosts;
mod log;
mod peers;
mod readers;
mod store;
