//! Generates `State` from the table in `replicated`, together with every operation that has to visit all fields.

macro_rules! state {
    (
        structure { $($(#[$s_doc:meta])* $s_tag:literal $s:ident: $s_type:ty, $s_restore:ident $(, $s_same:expr)?;)+ }
        traffic { $($(#[$t_doc:meta])* $t_tag:literal $t:ident: $t_type:ty, $t_restore:ident $(, $t_same:expr)?;)+ }
        control { $($control:tt)+ }
    ) => {
        state! { @all
            $($(#[$s_doc])* $s_tag $s: $s_type, $s_restore;)+
            $($(#[$t_doc])* $t_tag $t: $t_type, $t_restore;)+
            $($control)+
        }

        /// The inputs of answers that take long to compile. Destructure it without `..`, so that a new field cannot be
        /// forgotten.
        pub struct Structure<'s> {
            $(pub $s: &'s $s_type,)+
        }

        /// The inputs of answers that only change decision tables. Destructure it without `..`, like [`Structure`].
        pub struct Traffic<'s> {
            $(pub $t: &'s $t_type,)+
        }

        impl State {
            pub fn structure(&self) -> Structure<'_> {
                Structure { $($s: &self.$s,)+ }
            }

            pub fn traffic(&self) -> Traffic<'_> {
                Traffic { $($t: &self.$t,)+ }
            }

            #[must_use]
            pub fn with_structure(self, structure: Structure<'_>) -> Self {
                Self { $($s: Arc::clone(structure.$s),)+ ..self }
            }

            #[must_use]
            pub fn with_traffic(self, traffic: Traffic<'_>) -> Self {
                Self { $($t: Arc::clone(traffic.$t),)+ ..self }
            }

            /// Returns whether two states share their structure. Large parts are compared by pointer.
            pub fn has_same_structure(&self, other: &Self) -> bool {
                self.history == other.history
                    && self.generation == other.generation
                    $(&& state!(@same self.$s, other.$s, $s_type, $($s_same,)? |_, _| false))+
            }

            pub fn has_same_traffic(&self, other: &Self) -> bool {
                $(state!(@same self.$t, other.$t, $t_type, $($t_same,)? PartialEq::eq))&&+
            }
        }
    };
    (@all $($(#[$doc:meta])* $tag:literal $field:ident: $type:ty, $restore:ident;)+) => {
        /// The state that Raft replicates to all nodes. Its parts are reference-counted, so clones are cheap.
        #[derive(Clone, Debug, Default, PartialEq, Eq)]
        pub struct State {
            pub generation: Generation,
            $($(#[$doc])* pub $field: $type,)+
            /// Whether an observer has skipped the large objects of the feed, such as zones. It is not stored.
            pub is_partial: bool,
            /// The state from which [`State::raised_copy`] has made this copy. It is not stored.
            pub raised_from: Option<Arc<State>>,
            pub memo: $crate::Memo,
        }

        impl State {
            pub(crate) fn write_sections(&self, bytes: &mut Vec<u8>) {
                $(if self.$field != <$type>::default() {
                    extensible::append::<(u16, _)>(&($tag, &self.$field), bytes);
                })+
            }

            #[deny(unreachable_patterns, reason = "each tag must be unique")]
            pub(crate) fn read_section(&mut self, tag: u16, bytes: &mut &[u8]) -> Result<(), UnknownFormat> {
                match tag {
                    $($tag => self.$field = extensible::take(bytes)?,)+
                    _ => return Err(UnknownFormat { message: format!("it has the unknown section {tag}") }),
                }
                Ok(())
            }

            pub fn differing_sections(&self, other: &Self) -> Vec<&'static str> {
                let names = [$((self.$field != other.$field).then_some(stringify!($field)),)+];
                names.into_iter().flatten().collect()
            }

            pub(crate) fn reset_for_restore(&mut self) {
                $(state!(@$restore self.$field);)+
            }
        }
    };
    (@same $one:expr, $other:expr, $type:ty, $same:expr $(, $default:expr)?) => {({
        let same: fn(&$type, &$type) -> bool = $same;
        Arc::ptr_eq(&$one, &$other) || same(&$one, &$other)
    })};
    (@keep $field:expr) => {};
    (@reset $field:expr) => {
        $field = Default::default()
    };
}
