//! Tests of the import through its public interface.

#![allow(clippy::unwrap_used)]

mod constraints;
mod defaults;
mod example;
mod fencing;
mod inputs;
mod resources;
mod risks;

use quorate_import::{Error, Import, Input, import};
use toml::{Table, Value};

const COROSYNC: &str = include_str!("../fixtures/corosync.conf");
const CIB: &str = include_str!("../fixtures/cib.xml");

fn from_cib(bytes: impl AsRef<[u8]>) -> Result<Import, Error> {
    import(None, Some(Input { name: "cib.xml", bytes: bytes.as_ref() }))
}

fn from_corosync(bytes: impl AsRef<[u8]>) -> Result<Import, Error> {
    import(Some(Input { name: "corosync.conf", bytes: bytes.as_ref() }), None)
}

/// Imports a CIB with the nodes n1 to n3, these resources, and more sections.
fn cluster(resources: &str, sections: &str) -> Import {
    let nodes = "<nodes><node id='1' uname='n1'/><node id='2' uname='n2'/><node id='3' uname='n3'/></nodes>";
    from_cib(format!("<cib><configuration>{nodes}<resources>{resources}</resources>{sections}</configuration></cib>"))
        .unwrap()
}

fn primitive(id: &str, content: &str) -> String {
    format!("<primitive id='{id}' class='ocf' provider='heartbeat' type='Dummy'>{content}</primitive>")
}

/// Returns a set of pairs, which are given as `name=value` with spaces between them.
fn set(tag: &str, pairs: &str) -> String {
    let pair = |(name, value)| format!("<nvpair name='{name}' value='{value}'/>");
    format!("<{tag}>{}</{tag}>", pairs.split(' ').filter_map(|pair| pair.split_once('=')).map(pair).collect::<String>())
}

/// Returns the section with these cluster properties.
fn properties(pairs: &str) -> String {
    format!("<crm_config>{}</crm_config>", set("cluster_property_set", pairs))
}

fn text<'a>(import: &'a Import, path: &str) -> &'a str {
    &import.files.iter().find(|file| file.path == path).unwrap().text
}

/// Returns a value of a TOML file as text; empty if it is not set.
fn value(import: &Import, file: &str, path: &str) -> String {
    let root = Value::Table(text(import, file).parse::<Table>().unwrap());
    path.split('.').try_fold(&root, |table, key| table.get(key)).map(Value::to_string).unwrap_or_default()
}

fn key(import: &Import, path: &str) -> String {
    value(import, "services.toml", &format!("services.{path}"))
}

fn inactive(import: &Import) -> Vec<&str> {
    import.report.inactive.iter().map(|inactive| inactive.name.as_str()).collect()
}

fn refusals(import: &Import) -> Vec<&str> {
    import.report.refusals().map(|entry| entry.part.as_str()).collect()
}
