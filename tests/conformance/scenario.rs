//! File format of the conformance scenarios.

use std::{
    fs,
    path::{Path, PathBuf},
};

use anyhow::{Context, Result, ensure};
use serde::Deserialize;
use serde_json::{Map, Value};

/// A conformance scenario.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Scenario {
    /// Name of the scenario, from its file name.
    #[serde(skip)]
    pub name: String,
    /// Description for people.
    pub about: String,
    /// Whether the cluster is the only site of a cluster of clusters, `eu`.
    #[serde(default)]
    pub is_site: bool,
    /// Whether the agents are in network namespaces, so that they can be cut off. That needs root.
    #[serde(default)]
    pub has_cables: bool,
    /// The steps, in order.
    pub steps: Vec<Step>,
}

/// A step of a scenario. With the key `on`, a program executes it. Otherwise its only key names an action, and the
/// value names the target.
#[derive(Debug, Clone, Deserialize)]
#[serde(transparent)]
pub struct Step(pub Map<String, Value>);

impl Step {
    /// Returns the string under `key`.
    pub fn text(&self, key: &str) -> Option<&str> {
        self.0.get(key).and_then(Value::as_str)
    }

    /// The step on one line, for people.
    pub fn to_line(&self) -> String {
        Value::Object(self.0.clone()).to_string()
    }
}

/// The scenarios in a folder whose names contain one of `parts`, in the order of their names.
pub fn read_all(folder: &Path, parts: &[String]) -> Result<Vec<Scenario>> {
    let entries = fs::read_dir(folder).with_context(|| format!("cannot read {}", folder.display()))?;
    let mut paths: Vec<PathBuf> = entries.map(|entry| Ok(entry?.path())).collect::<Result<_>>()?;
    paths.sort();
    let name = |path: &PathBuf| path.file_stem().map(|stem| stem.to_string_lossy().into_owned()).unwrap_or_default();
    for part in parts {
        ensure!(paths.iter().any(|path| name(path).contains(part)), "no scenario's name contains {part:?}");
    }
    paths.retain(|path| parts.iter().any(|part| name(path).contains(part)));
    let read = |path: PathBuf| {
        let text = fs::read_to_string(&path)?;
        let scenario: Scenario = serde_saphyr::from_str(&text).with_context(|| path.display().to_string())?;
        Ok(Scenario { name: name(&path), ..scenario })
    };
    paths.into_iter().map(read).collect()
}
