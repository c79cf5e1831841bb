//! Reads the output of this node's services from their logs, and for systemd units also from the journal.

use std::{path::Path, time::SystemTime};

use prost::Message as _;
use quorate_processes::output::{self, Line, LogOffset as Offset, Source};
use quorate_proto::{
    store::v1::{OutputPlace, OutputPlaces},
    v1::{self, OutputLine, OutputStream, ReadServiceOutputRequest, ReadServiceOutputResponse, service::Kind},
};

use super::{ServiceEnv, journal, record::Record};

/// Default number of lines.
pub const DEFAULT_LINES: u32 = 100;
/// Maximum number of bytes to read, for all instances of a service together.
const MAX_READ_BYTES: u64 = 256 * 1024;

/// Responds to a `ReadServiceOutputRequest` for this node, with one cursor for each instance that has run here. Blocks.
#[must_use]
pub fn read_output(env: &ServiceEnv, request: &[u8]) -> ReadServiceOutputResponse {
    let Ok(request) = ReadServiceOutputRequest::decode(request) else { return ReadServiceOutputResponse::default() };
    let instances = instances(&env.root, &request);
    let max_bytes = MAX_READ_BYTES / (instances.len() as u64).max(1);
    let reader = Reader { env, request: &request, max_bytes };
    let previous = OutputPlaces::decode(request.after.as_slice()).unwrap_or_default().places;
    let mut response = ReadServiceOutputResponse::default();
    let mut cursors = Vec::new();
    for index in instances {
        let previous = previous.iter().find(|previous| previous.node == env.node && previous.index == index);
        let (lines, next) = reader.instance(index, previous);
        response.lines.extend(lines);
        cursors.push(next);
    }
    response.next = OutputPlaces { places: cursors }.encode_to_vec();
    response
}

/// The instances that have a folder.
fn instances(root: &Path, request: &ReadServiceOutputRequest) -> Vec<u32> {
    let folders = std::fs::read_dir(root).into_iter().flatten().flatten();
    let index = |folder: std::fs::DirEntry| {
        let name = folder.file_name().into_string().ok()?;
        name.strip_prefix(&request.service)?.strip_prefix('.')?.parse().ok()
    };
    let mut instances: Vec<u32> =
        folders.filter_map(index).filter(|index| request.instance.is_none_or(|only| only == *index)).collect();
    instances.sort_unstable();
    instances
}

/// Reads the output for one request.
struct Reader<'a> {
    env: &'a ServiceEnv,
    request: &'a ReadServiceOutputRequest,
    max_bytes: u64,
}

impl Reader<'_> {
    fn instance(&self, index: u32, previous: Option<&OutputPlace>) -> (Vec<OutputLine>, OutputPlace) {
        let folder = self.env.folder(&self.request.service, index);
        let line_count = self.request.lines.unwrap_or(DEFAULT_LINES) as usize;
        let from = previous.map(|cursor| Offset { file: cursor.file, offset: cursor.offset });
        let chunk = match from {
            Some(from) => output::read_after(&folder, from, self.max_bytes),
            // The instance first ran here after the previous response.
            None if !self.request.after.is_empty() => output::read_after(&folder, Offset::default(), self.max_bytes),
            None => output::tail(&folder, line_count, self.max_bytes),
        };
        let mut chunk = chunk.unwrap_or_else(|error| {
            let text = format!("the log in {} cannot be read: {error}", folder.display());
            let lines = vec![Line { time: SystemTime::now(), source: Source::Runner, text }];
            output::Output { lines, next: from.unwrap_or_default() }
        });
        let journal = unit_of(&folder).map(|unit| {
            let from = previous.map(|cursor| cursor.journal.as_str());
            // The bus of a user's own systemd, whose units have a journal of their own.
            let is_user_unit = self.env.bus.as_ref().is_some_and(|bus| bus.contains("/run/user/"));
            let (lines, next) = journal::read(&unit, is_user_unit, from, (line_count, self.max_bytes));
            chunk.lines.extend(lines);
            chunk.lines.sort_by_key(|line| line.time);
            next
        });
        let line = |line: Line| OutputLine {
            time: Some(line.time.into()),
            node_name: self.env.node.clone(),
            instance: index,
            stream: match line.source {
                Source::Stdout => OutputStream::Stdout,
                Source::Stderr => OutputStream::Stderr,
                Source::Runner => OutputStream::Agent,
            }
            .into(),
            text: line.text,
        };
        let (file, offset) = (chunk.next.file, chunk.next.offset);
        let journal = journal.unwrap_or_default();
        let next = OutputPlace { node: self.env.node.clone(), index, file, offset, journal };
        (chunk.lines.into_iter().map(line).collect(), next)
    }
}

/// Returns the systemd unit of an instance, if it has one.
fn unit_of(folder: &Path) -> Option<String> {
    match v1::Service::decode(Record::read(folder)?.definition().as_slice()).ok()?.kind {
        Some(Kind::Systemd(unit)) => Some(unit.unit),
        _ => None,
    }
}
