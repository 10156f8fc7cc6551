//! The macro that declares a group of subcommands.

/// Declares a subcommand enum and its `run` dispatcher. Each variant wraps a type that provides the command's
/// arguments, help and `run` method.
macro_rules! commands {
    ($(#[$of:meta])* $vis:vis enum $topic:ident { $($(#[$row:meta])* $name:ident($args:ty),)+ }) => {
        $(#[$of])*
        #[derive(Debug, clap::Subcommand)]
        $vis enum $topic {
            $($(#[$row])* $name($args),)+
        }

        impl $topic {
            $vis async fn run(self, session: &$crate::Session) -> $crate::Result<()> {
                match self {
                    $(Self::$name(args) => args.run(session).await,)+
                }
            }
        }
    };
}
