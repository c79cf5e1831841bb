//! Parses a CIB.

use roxmltree::{Document, Node};

use crate::tree::{Attribute, Element, MAX_DEPTH, MAX_PARTS, Mark};
use crate::{Error, ErrorKind};

/// Maximum number of attributes of an element, and of namespaces. The parser compares each with all others.
const MAX_ATTRIBUTES: usize = 128;

/// The offsets of the line ends of a text.
struct Lines(Vec<usize>);

impl Lines {
    fn at(&self, offset: usize) -> usize {
        self.0.partition_point(|end| *end < offset) + 1
    }
}

/// Returns the root element. The content of `status` is left out.
pub fn parse(text: &str) -> Result<Element, Error> {
    let lines = Lines(text.match_indices('\n').map(|(offset, _)| offset).collect());
    check_limits(text).map_err(|(offset, kind)| Error::new(lines.at(offset), kind))?;
    // Pasted files often have empty lines before the declaration.
    let body = text.trim_start();
    let skipped = text.len() - body.len();
    let document = Document::parse(body).map_err(|error| {
        use roxmltree::Error::{DtdDetected, NoRootNode, UnclosedRootNode, UnexpectedEndOfStream};
        let line = match error {
            UnclosedRootNode | UnexpectedEndOfStream | NoRootNode => lines.at(text.trim_end().len()),
            DtdDetected => lines.at(text.find("<!DOCTYPE").unwrap_or(0)),
            _ => lines.at(skipped) - 1 + error.pos().row as usize,
        };
        match error {
            // The name of the reference may be part of a password.
            roxmltree::Error::UnknownEntityReference(..) => Error::syntax(line, "invalid XML: write & as &amp;"),
            _ => Error::syntax(line, format!("invalid XML: {error}")),
        }
    })?;
    let root = element(document.root_element(), &|offset| lines.at(offset + skipped));
    if root.tag != "configuration" && (root.tag != "cib" || root.all("configuration").next().is_none()) {
        return Err(Error::new(root.line, ErrorKind::WrongFormat("CIB: give the output of `cibadmin --query`")));
    }
    if root.size() > MAX_PARTS { Err(Error::new(root.line, ErrorKind::TooComplex)) } else { Ok(root) }
}

fn element(node: Node, line_at: &impl Fn(usize) -> usize) -> Element {
    let mut to =
        Element { tag: node.tag_name().name().to_owned(), line: line_at(node.range().start), ..Element::default() };
    if to.tag == "status" {
        return to;
    }
    for from in node.attributes() {
        let name = from.namespace().map_or_else(|| from.name().to_owned(), |_| format!("xmlns:{}", from.name()));
        let value = from.value().to_owned();
        if name == "id" {
            to.id = value;
        } else {
            to.attributes.push(Attribute { name, value, line: line_at(from.range().start), mark: Mark::default() });
        }
    }
    for child in node.children() {
        if child.is_element() {
            to.children.push(element(child, line_at));
        } else if child.is_text() && child.text().is_some_and(|text| !text.trim().is_empty()) {
            to.children.push(Element { tag: "text".into(), line: line_at(child.range().start), ..Element::default() });
        }
    }
    to
}

/// Checks the limits that protect the parser, which recurses. It leaves all errors of syntax to the parser.
fn check_limits(text: &str) -> Result<(), (usize, ErrorKind)> {
    let (mut at, mut depth, mut namespaces) = (0, 0_usize, 0);
    while let Some(start) = text[at..].find('<').map(|found| at + found) {
        let rest = &text[start..];
        let opaque = [("<!--", "-->"), ("<![CDATA[", "]]>"), ("<?", "?>")];
        if let Some((open, close)) = opaque.into_iter().find(|(open, _)| rest.starts_with(open)) {
            let Some(length) = rest[open.len()..].find(close) else { break };
            at = start + open.len() + length;
            continue;
        }
        let Some((length, attributes)) = measure_tag(rest) else { break };
        let tag = &rest[..length];
        namespaces += tag.matches("xmlns").count();
        if tag.starts_with("</") {
            depth = depth.saturating_sub(1);
        } else if !tag.ends_with('/') {
            depth += 1;
        }
        if depth > MAX_DEPTH {
            return Err((start, ErrorKind::TooDeep));
        } else if attributes.max(namespaces) > MAX_ATTRIBUTES {
            return Err((start, ErrorKind::Syntax(format!("more than {MAX_ATTRIBUTES} attributes or namespaces"))));
        }
        at = start + length;
    }
    Ok(())
}

/// Returns the offset of the `>` that ends a tag, and the number of its attributes.
fn measure_tag(text: &str) -> Option<(usize, usize)> {
    let (mut quote, mut attributes) = (None, 0);
    for (offset, byte) in text.bytes().enumerate() {
        match (quote, byte) {
            (None, b'>') => return Some((offset, attributes)),
            (None, b'"' | b'\'') => (quote, attributes) = (Some(byte), attributes + 1),
            (Some(open), _) if open == byte => quote = None,
            _ => {}
        }
    }
    None
}
