//! Steps of the Rust driver with caches.

use std::{collections::BTreeMap, sync::Mutex, time::Duration};

use quorate::{Cache, Client, v1};
use serde_json::{Value, json};

use crate::{Args, Failure, invalid, locked, text};

const OPEN_TIMEOUT: Duration = Duration::from_secs(30);

/// The caches of a scenario, by their names.
#[derive(Default)]
pub struct Caches(Mutex<BTreeMap<String, AnyCache>>);

enum AnyCache {
    Values(Cache<v1::Value>),
    Names(Cache<Vec<v1::Binding>>),
}

impl Caches {
    pub async fn open(&self, client: &Client, args: &Args) -> Result<Value, Failure> {
        let prefix = text(args, "prefix");
        let cache = match text(args, "kind").as_str() {
            "names" => AnyCache::Names(client.cache_names(&prefix, OPEN_TIMEOUT).await?),
            _ => AnyCache::Values(client.cache_values(&prefix, OPEN_TIMEOUT).await?),
        };
        locked(&self.0).insert(text(args, "cache"), cache);
        Ok(json!({}))
    }

    pub fn step(&self, args: &Args) -> Result<Value, Failure> {
        Ok(match locked(&self.0).get(&text(args, "cache")).ok_or_else(|| invalid("no such cache"))? {
            AnyCache::Values(cache) => step(cache, args, |value| vec![value.value]),
            AnyCache::Names(cache) => {
                step(cache, args, |holders| holders.into_iter().map(|binding| binding.value).collect())
            }
        })
    }
}

fn step<T: Clone + Send + Sync + 'static>(cache: &Cache<T>, args: &Args, contents: fn(T) -> Vec<Vec<u8>>) -> Value {
    if text(args, "op") == "close_cache" {
        cache.close();
    }
    let contents = cache.get(&text(args, "path")).map(contents).unwrap_or_default();
    let mut values: Vec<_> = contents.iter().map(|bytes| String::from_utf8_lossy(bytes)).collect();
    values.sort();
    let paths: Vec<_> = cache.entries().into_keys().collect();
    json!({"paths": paths, "values": values, "revision": cache.revision(), "stale": cache.is_stale()})
}
