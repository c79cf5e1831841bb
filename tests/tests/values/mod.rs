//! System tests of durable values, with real agents.

mod backups;
mod basics;
mod damage;
mod etcd;
mod etcd_copy;
mod history;
mod leases;
mod retries;
mod space;
mod support;
