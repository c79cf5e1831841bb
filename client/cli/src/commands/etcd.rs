//! The commands of `quorate value` for the keys of etcd's clients.

mod copy;
mod read;
mod source;
mod spool;

pub use copy::copy;
pub use read::{count, get, list};

/// Returns the first key after all keys with a prefix of text; empty if there is none. No text ends in the byte 0xff.
fn prefix_end(prefix: &str) -> Vec<u8> {
    let mut end = prefix.as_bytes().to_vec();
    end.last_mut().into_iter().for_each(|last| *last += 1);
    end
}
