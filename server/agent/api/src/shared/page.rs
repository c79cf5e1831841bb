//! Pagination of listings: page sizes and page tokens.
//!
//! A token names its listing and the last entry of the previous page, so it stays valid while the list changes.

use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use prost::Message;
use quorate_core::types::{NodeName, ViewId};

use super::{
    cursor::{fnv, read_view_id, take, write_view_id},
    error::ApiError,
};

const VERSION: u8 = 1;
/// Maximum number of entries in a page.
const MAX_PAGE_SIZE: u32 = 1000;
/// Maximum length of a token's text. No valid token is that long.
const MAX_TOKEN_BYTES: usize = 2048;

/// Returns the requested page size, or the default if none was requested.
///
/// # Errors
/// [`ApiError::BadRequest`] when it is too large.
pub fn size(requested: u32, default: usize) -> Result<usize, ApiError> {
    match requested {
        0 => Ok(default),
        1..=MAX_PAGE_SIZE => usize::try_from(requested).map_err(|_| ApiError::Internal("page size")),
        _ => Err(ApiError::bad_request(
            "page_size",
            format!("is {requested}; allowed is 1 to {MAX_PAGE_SIZE}, 0 for {default}"),
        )),
    }
}

/// Truncates `entries` to one page, by count and by bytes: clients usually accept 4 MiB. `entries` should have one entry
/// more than a page. Returns the page's last entry if more follow.
pub fn truncate<T: Message>(entries: &mut Vec<T>, size: usize) -> Option<&T> {
    let (total, mut bytes) = (entries.len(), 0);
    let fits = |entry: &&T| {
        bytes += entry.encoded_len();
        bytes <= MAX_PAGE_BYTES
    };
    let count = entries.iter().take(size).take_while(fits).count().max(1);
    entries.truncate(count);
    entries.last().filter(|_| count < total)
}

/// Maximum bytes of a page, unless one entry alone is larger.
const MAX_PAGE_BYTES: usize = 2 * 1024 * 1024;

/// Approximate maximum bytes of each message of a split response: clients usually accept 4 MiB.
pub const MAX_PART_BYTES: usize = 1024 * 1024;

/// Splits items into parts that each fit into one message. `size_of_item` estimates the bytes of an item.
pub fn split_by_size<T>(items: impl IntoIterator<Item = T>, size_of_item: impl Fn(&T) -> usize) -> Vec<Vec<T>> {
    let (mut parts, mut size) = (Vec::<Vec<T>>::new(), 0);
    for item in items {
        let item_size = size_of_item(&item);
        match parts.last_mut() {
            Some(part) if size + item_size <= MAX_PART_BYTES => {
                part.push(item);
                size += item_size;
            }
            _ => {
                parts.push(vec![item]);
                size = item_size;
            }
        }
    }
    parts
}

/// Returns the first items that fit into one message: at least one.
pub fn first_part<T>(items: impl IntoIterator<Item = T>, size_of_item: impl Fn(&T) -> usize) -> Vec<T> {
    let (mut part, mut size) = (Vec::new(), 0);
    for item in items {
        size += size_of_item(&item);
        if !part.is_empty() && size > MAX_PART_BYTES {
            break;
        }
        part.push(item);
    }
    part
}

/// Returns the first items that fit into one message, as texts.
pub fn first_texts<T: ToString>(items: impl IntoIterator<Item = T>) -> Vec<String> {
    first_part(items.into_iter().map(|item| item.to_string()), |text| text.len() + TEXT_OVERHEAD_BYTES)
}

/// Maximum encoding overhead of a text in a list of texts, in bytes.
const TEXT_OVERHEAD_BYTES: usize = 4;

/// One kind of listing: the parameters that must stay the same from page to page.
#[derive(Clone, Copy, Debug)]
pub struct PageTokens(u64);

impl PageTokens {
    /// The listing of `kind` with these parameters.
    #[must_use]
    pub fn of(kind: &str, parameters: &str) -> Self {
        Self(fnv(format!("{kind}\0{parameters}").as_bytes()))
    }

    fn token(self, entry: &[u8]) -> String {
        let mut bytes = vec![VERSION];
        bytes.extend(self.0.to_be_bytes());
        bytes.extend(entry);
        URL_SAFE_NO_PAD.encode(bytes)
    }

    fn read_entry<T>(self, token: &str, read: impl FnOnce(&mut &[u8]) -> Option<T>) -> Result<Option<T>, ApiError> {
        if token.is_empty() {
            return Ok(None);
        }
        let decoded = if token.len() > MAX_TOKEN_BYTES { None } else { URL_SAFE_NO_PAD.decode(token).ok() };
        let bytes = decoded.ok_or(ApiError::BadPageToken)?;
        let mut rest = bytes.as_slice();
        let fits = take(&mut rest) == Some([VERSION]) && take(&mut rest) == Some(self.0.to_be_bytes());
        let entry = if fits { read(&mut rest) } else { None };
        entry.filter(|_| rest.is_empty()).map(Some).ok_or(ApiError::BadPageToken)
    }

    /// The token of a page that ends with this text.
    #[must_use]
    pub fn after_text(self, text: &str) -> String {
        self.token(text.as_bytes())
    }

    /// Reads a token of [`Self::after_text`]; none when it is empty.
    ///
    /// # Errors
    /// [`ApiError::BadPageToken`].
    pub fn read_text(self, token: &str) -> Result<Option<String>, ApiError> {
        self.read_entry(token, |bytes| String::from_utf8(std::mem::take(bytes).to_vec()).ok())
    }

    /// The token of a page that ends with this node.
    #[must_use]
    pub fn after_node(self, is_member: bool, name: &NodeName) -> String {
        let mut entry = vec![u8::from(is_member)];
        entry.extend(name.as_str().as_bytes());
        self.token(&entry)
    }

    /// Reads a token of [`Self::after_node`]; none when it is empty.
    ///
    /// # Errors
    /// [`ApiError::BadPageToken`].
    pub fn read_node(self, token: &str) -> Result<Option<(bool, NodeName)>, ApiError> {
        self.read_entry(token, |bytes| {
            let [is_member] = take(bytes)?;
            let name = NodeName::new(std::str::from_utf8(std::mem::take(bytes)).ok()?).ok()?;
            Some((is_member == 1, name))
        })
    }

    /// The token of a page that ends with this record.
    #[must_use]
    pub fn after_number(self, number: u64) -> String {
        self.token(&number.to_be_bytes())
    }

    /// Reads a token of [`Self::after_number`]; none when it is empty.
    ///
    /// # Errors
    /// [`ApiError::BadPageToken`].
    pub fn read_number(self, token: &str) -> Result<Option<u64>, ApiError> {
        self.read_entry(token, |bytes| take(bytes).map(u64::from_be_bytes))
    }

    /// The token of a page that ends with this view.
    #[must_use]
    pub fn after_view(self, view: &ViewId) -> String {
        let mut entry = Vec::new();
        write_view_id(view, &mut entry);
        self.token(&entry)
    }

    /// Reads a token of [`Self::after_view`]; none when it is empty.
    ///
    /// # Errors
    /// [`ApiError::BadPageToken`].
    pub fn read_view(self, token: &str) -> Result<Option<ViewId>, ApiError> {
        self.read_entry(token, read_view_id)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use quorate_agent_runtime::driver::fake::{name, view_id};

    use super::{ApiError, PageTokens, size};

    #[test]
    fn token_is_valid_only_for_its_listing() {
        let (nodes, events) = (PageTokens::of("nodes", ""), PageTokens::of("events", "since 3"));
        let token = nodes.after_node(true, &name("n7"));
        assert_eq!(nodes.read_node(&token), Ok(Some((true, name("n7")))));
        assert_eq!(nodes.read_node(""), Ok(None));
        assert_eq!(events.read_view(&token), Err(ApiError::BadPageToken));
        let token = events.after_view(&view_id(4));
        assert_eq!(events.read_view(&token), Ok(Some(view_id(4))));
        assert_eq!(PageTokens::of("events", "since 4").read_view(&token), Err(ApiError::BadPageToken));
        for bad in ["x", "AQ", "%%%", &"A".repeat(4000)] {
            assert_eq!(nodes.read_node(bad), Err(ApiError::BadPageToken));
        }
    }

    #[test]
    fn page_size_is_1_to_1000() {
        assert_eq!((size(0, 100), size(1, 100), size(1000, 100)), (Ok(100), Ok(1), Ok(1000)));
        assert!(size(1001, 100).is_err());
    }
}
