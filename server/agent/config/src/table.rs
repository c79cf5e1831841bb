//! Macros that derive the keys of the file, the flags and the variables from one declaration.

/// Declares a section of the file. `key: Type => flag "VALUE"` also declares `--flag VALUE` and `QUORATE_FLAG`.
macro_rules! draft {
    ($(#[$doc:meta])* $name:ident in $prefix:literal {
        $($(#[doc = $help:literal])* $(#[serde $serde:tt])? $key:ident: $type:ty $(=> $flag:ident $value:expr)?,)*
    }) => {
        $(#[$doc])*
        #[derive(Clone, Debug, Default, PartialEq, serde::Serialize, serde::Deserialize)]
        #[serde(deny_unknown_fields, default)]
        pub(super) struct $name {
            $($(#[serde $serde])? pub(super) $key: $type,)*
        }

        impl $name {
            /// Returns the flags of the section.
            pub(super) fn flags() -> Vec<clap::Arg> {
                let entries = [$((concat!($($help),*), None $(.or(Some((stringify!($flag), $value, <$type as super::flags::Key>::IS_LIST))))?)),*];
                let flag = |(help, entry): (&'static str, Option<_>)| {
                    entry.map(|(id, value_name, is_list)| super::flags::flag(id, value_name, is_list, help))
                };
                entries.into_iter().filter_map(flag).collect()
            }

            /// Overwrites each key that has a flag or variable set.
            pub(super) fn apply(&mut self, overrides: &mut super::flags::Overrides<'_>) -> Result<(), super::ConfigError> {
                $($(overrides.apply(stringify!($flag), concat!($prefix, stringify!($key)), &mut self.$key)?;)?)*
                Ok(())
            }
        }
    };
}

/// Declares a section of single values, raw and validated. An entry is `key: Type = default, range;`, and its flag has the name of
/// the key. The range is optional. `key as "VALUE"` names the value in the help text. `$core` stands for the core's defaults.
macro_rules! section {
    ($(#[$doc:meta])* $config:ident, $draft:ident in $prefix:literal, |$core:ident| {
        $($(#[doc = $help:literal])* $key:ident $(as $value:literal)?: $type:ty = $default:expr $(, $range:expr)?;)*
    }) => {
        $(#[$doc])*
        #[derive(Clone, PartialEq, Eq, Debug)]
        pub struct $config {
            $(#[doc = concat!("The key `", $prefix, stringify!($key), "`.")] pub $key: $type,)*
        }

        super::table::draft! {
            $(#[$doc])*
            $draft in $prefix {
                $($(#[doc = $help])* $key: super::value::Slot<$type> => $key [$($value,)? <$type as super::value::Value>::PLACEHOLDER][0],)*
            }
        }

        impl $draft {
            /// The keys of the section, each with its prefix.
            pub(super) const KEYS: &[&str] = &[$(concat!($prefix, stringify!($key))),*];

            /// Fills in the defaults of a level, and checks the ranges.
            pub(super) fn resolve(self, level: u32, _origins: &super::Origins) -> Result<$config, super::ConfigError> {
                let $core = defaults(level);
                let config = $config { $($key: self.$key.map_or($default, |text| text.0),)* };
                $($(super::bounds::within(concat!($prefix, stringify!($key)), &config.$key, $range, _origins)?;)?)*
                Ok(config)
            }
        }

        impl From<&$config> for $draft {
            fn from(config: &$config) -> Self {
                Self { $($key: Some(super::value::Text(config.$key)),)* }
            }
        }
    };
}

pub(super) use draft;
pub(super) use section;
