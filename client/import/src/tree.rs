//! The tree of an input, in which converters mark what they have read.

use std::borrow::Cow;
use std::cell::RefCell;
use std::ops::Deref;
use std::rc::Rc;

use crate::Outcome;

/// Maximum depth of elements or sections.
pub const MAX_DEPTH: usize = 64;
/// Maximum number of elements and attributes in a configuration.
pub const MAX_PARTS: usize = 500_000;

/// The reason for an outcome. It may name resources and nodes, but never the value of a parameter.
pub type Reason = Cow<'static, str>;

/// The outcome of a part. Of several outcomes, the worst one stays.
#[derive(Default)]
pub struct Mark(RefCell<Option<(Outcome, Reason)>>);

impl Mark {
    pub fn take(&self, reason: impl Into<Reason>) {
        self.set(Outcome::Taken, reason.into());
    }

    pub fn change(&self, reason: impl Into<Reason>) {
        self.set(Outcome::Changed, reason.into());
    }

    /// Marks a change that matters more than an earlier one.
    pub fn change_instead(&self, reason: &'static str) {
        self.0.borrow_mut().take_if(|(old, _)| *old == Outcome::Changed);
        self.change(reason);
    }

    pub fn refuse(&self, reason: impl Into<Reason>) {
        self.set(Outcome::Refused, reason.into());
    }

    /// Marks a part that has no effect in one place, unless it has one elsewhere.
    pub fn take_unused(&self, reason: &'static str) {
        self.0.borrow_mut().get_or_insert((Outcome::Taken, reason.into()));
    }

    pub fn get(&self) -> Option<(Outcome, Reason)> {
        self.0.borrow().clone()
    }

    /// Returns whether the part is taken or changed.
    pub fn is_accepted(&self) -> bool {
        matches!(*self.0.borrow(), Some((Outcome::Taken | Outcome::Changed, _)))
    }

    fn set(&self, outcome: Outcome, reason: Reason) {
        let mut mark = self.0.borrow_mut();
        if mark.as_ref().is_none_or(|(old, _)| *old < outcome || *old == Outcome::Taken) {
            *mark = Some((outcome, reason));
        }
    }
}

/// An XML attribute, or a key of `corosync.conf`.
pub struct Attribute {
    pub name: String,
    pub value: String,
    pub line: usize,
    pub mark: Mark,
}

/// An XML element, or a section of `corosync.conf`.
#[derive(Default)]
pub struct Element {
    pub tag: String,
    /// The XML attribute `id`, which shares the outcome of its element.
    pub id: String,
    pub line: usize,
    pub attributes: Vec<Attribute>,
    pub children: Vec<Element>,
    pub mark: Mark,
    /// The settings that apply although the input does not write them.
    pub defaults: RefCell<Vec<(&'static str, Rc<Mark>)>>,
}

impl Deref for Attribute {
    type Target = Mark;

    fn deref(&self) -> &Mark {
        &self.mark
    }
}

impl Deref for Element {
    type Target = Mark;

    fn deref(&self) -> &Mark {
        &self.mark
    }
}

impl Element {
    /// Returns an attribute. Of repeated keys the last one counts.
    pub fn attribute(&self, name: &str) -> Option<&Attribute> {
        self.attributes.iter().rfind(|attribute| attribute.name == name)
    }

    /// Returns the value of an attribute without marking it.
    pub fn peek(&self, name: &str) -> Option<&str> {
        self.attribute(name).map(|attribute| attribute.value.as_str())
    }

    /// Returns the value of an attribute, which shares the outcome of this element.
    pub fn read(&self, name: &str) -> Option<&str> {
        let attribute = self.attribute(name)?;
        attribute.take_unused("");
        Some(&attribute.value)
    }

    pub fn all<'a>(&'a self, tag: &'a str) -> impl Iterator<Item = &'a Self> {
        self.children.iter().filter(move |child| child.tag == tag)
    }

    /// Returns the children of all sections with this tag, and marks the sections.
    pub fn section<'a>(&'a self, tag: &'a str) -> impl Iterator<Item = &'a Self> {
        self.all(tag).inspect(|section| section.take("its parts are listed")).flat_map(|section| &section.children)
    }

    /// Returns the mark of a setting that the input does not write. It gets a line in the report.
    pub fn implied(&self, name: &'static str) -> Rc<Mark> {
        let mark = Rc::<Mark>::default();
        self.defaults.borrow_mut().push((name, Rc::clone(&mark)));
        mark
    }

    /// Marks this element and everything in it as changed.
    pub fn change_all(&self, reason: &'static str) {
        self.change(reason);
        self.attributes.iter().for_each(|attribute| attribute.take_unused(""));
        self.children.iter().for_each(|child| child.change_all(reason));
    }

    /// Returns whether this element and its attributes are accepted.
    pub fn is_head_accepted(&self) -> bool {
        self.is_accepted() && self.attributes.iter().all(|attribute| attribute.is_accepted())
    }

    /// Returns whether this element and everything in it is accepted.
    pub fn is_all_accepted(&self) -> bool {
        self.is_head_accepted() && self.children.iter().all(Self::is_all_accepted)
    }

    /// Returns the number of elements and attributes.
    pub fn size(&self) -> usize {
        1 + self.attributes.len() + self.children.iter().map(Self::size).sum::<usize>()
    }
}
