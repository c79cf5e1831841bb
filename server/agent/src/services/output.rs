//! Reads the output of this node's services from their logs, and for systemd units also from the journal.

use std::{path::Path, time::SystemTime};

use prost::Message as _;
use quorate_processes::output::{self, Line, Place as Offset, Source};
use quorate_proto::{
    store::v1::{OutputPlace, OutputPlaces},
    v1::{self, OutputLine, OutputStream, ReadServiceOutputRequest, ReadServiceOutputResponse, service::Kind},
};

use super::{Place, journal, record::Record};

/// Default number of lines.
pub const LINES: u32 = 100;
/// Maximum number of bytes to read, for all instances of a service together.
const MOST: u64 = 256 * 1024;

/// Responds to a `ReadServiceOutputRequest` for this node, with one cursor for each instance that has run here. Blocks.
#[must_use]
pub fn printed(place: &Place, request: &[u8]) -> ReadServiceOutputResponse {
    let Ok(request) = ReadServiceOutputRequest::decode(request) else { return ReadServiceOutputResponse::default() };
    let instances = instances(&place.root, &request);
    let room = MOST / (instances.len() as u64).max(1);
    let read = Reader { place, request: &request, room };
    let known = OutputPlaces::decode(request.after.as_slice()).unwrap_or_default().places;
    let mut answer = ReadServiceOutputResponse::default();
    let mut places = Vec::new();
    for index in instances {
        let known = known.iter().find(|known| known.node == place.node && known.index == index);
        let (lines, next) = read.instance(index, known);
        answer.lines.extend(lines);
        places.push(next);
    }
    answer.next = OutputPlaces { places }.encode_to_vec();
    answer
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
    place: &'a Place,
    request: &'a ReadServiceOutputRequest,
    room: u64,
}

impl Reader<'_> {
    fn instance(&self, index: u32, known: Option<&OutputPlace>) -> (Vec<OutputLine>, OutputPlace) {
        let folder = self.place.folder(&self.request.service, index);
        let wanted = self.request.lines.unwrap_or(LINES) as usize;
        let from = known.map(|place| Offset { file: place.file, offset: place.offset });
        let read = match from {
            Some(from) => output::after(&folder, from, self.room),
            // The instance first ran here after the previous response.
            None if !self.request.after.is_empty() => output::after(&folder, Offset::default(), self.room),
            None => output::last(&folder, wanted, self.room),
        };
        let mut read = read.unwrap_or_else(|why| {
            let text = format!("the log in {} cannot be read: {why}", folder.display());
            let lines = vec![Line { at: SystemTime::now(), source: Source::Runner, text }];
            output::Output { lines, next: from.unwrap_or_default() }
        });
        let journal = unit_of(&folder).map(|unit| {
            let from = known.map(|place| place.journal.as_str());
            // The bus of a user's own systemd, whose units have a journal of their own.
            let of_user = self.place.bus.as_ref().is_some_and(|bus| bus.contains("/run/user/"));
            let (lines, next) = journal::read(&unit, of_user, from, wanted);
            read.lines.extend(lines);
            read.lines.sort_by_key(|line| line.at);
            next
        });
        let line = |line: Line| OutputLine {
            time: Some(line.at.into()),
            node_name: self.place.node.clone(),
            instance: index,
            stream: match line.source {
                Source::Stdout => OutputStream::Stdout,
                Source::Stderr => OutputStream::Stderr,
                Source::Runner => OutputStream::Agent,
            }
            .into(),
            text: line.text,
        };
        let (file, offset) = (read.next.file, read.next.offset);
        let journal = journal.unwrap_or_default();
        let next = OutputPlace { node: self.place.node.clone(), index, file, offset, journal };
        (read.lines.into_iter().map(line).collect(), next)
    }
}

/// Returns the systemd unit of an instance, if it has one.
fn unit_of(folder: &Path) -> Option<String> {
    match v1::Service::decode(Record::read(folder)?.definition().as_slice()).ok()?.kind {
        Some(Kind::Systemd(unit)) => Some(unit.unit),
        _ => None,
    }
}
