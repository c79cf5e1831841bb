//! Parses the nested sections of `corosync.conf`.

use crate::tree::{Attribute, Element, MAX_DEPTH, MAX_PARTS, Mark};
use crate::{Error, ErrorKind};

/// Returns an element without a tag, whose children are the sections. Errors do not quote the line, which may be secret.
pub fn parse(text: &str) -> Result<Element, Error> {
    let (mut current, mut parents) = (Element::default(), Vec::new());
    let lines = (1..).zip(text.lines().map(str::trim)).filter(|(_, text)| !text.is_empty() && !text.starts_with('#'));
    for (count, (line, text)) in lines.enumerate() {
        let text = without_comment(text);
        if count >= MAX_PARTS {
            return Err(Error::new(line, ErrorKind::TooComplex));
        } else if text == "}" {
            let parent = parents.pop().ok_or_else(|| Error::syntax(line, "this } closes no section"))?;
            let section = std::mem::replace(&mut current, parent);
            current.children.push(section);
        } else if let Some(tag) =
            text.strip_suffix('{').map(|tag| tag.trim().trim_end_matches(':').trim()).filter(|tag| is_key(tag))
        {
            if parents.len() >= MAX_DEPTH {
                return Err(Error::new(line, ErrorKind::TooDeep));
            }
            parents.push(std::mem::replace(&mut current, Element { tag: tag.to_owned(), line, ..Element::default() }));
        } else if let Some((name, value)) = text.split_once(':').filter(|(name, _)| is_key(name.trim())) {
            let (name, value) = (name.trim().to_owned(), value.trim().to_owned());
            current.attributes.push(Attribute { name, value, line, mark: Mark::default() });
        } else {
            return Err(Error::syntax(line, "expected `key: value`, `section {` or `}`, each on a line of its own"));
        }
    }
    if !parents.is_empty() {
        Err(Error::syntax(current.line, format!("the section {} is not closed", current.tag)))
    } else if current.all("totem").chain(current.all("nodelist")).next().is_none() {
        Err(Error::new(1, ErrorKind::WrongFormat("corosync.conf: it has neither totem nor nodelist")))
    } else {
        Ok(current)
    }
}

fn without_comment(line: &str) -> &str {
    let start = line.match_indices('#').map(|(at, _)| at).find(|at| line[..*at].ends_with([' ', '\t']));
    line[..start.unwrap_or(line.len())].trim_end()
}

fn is_key(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"_-./".contains(&byte))
}
