//! Command-line arguments of `gslb-node`.

use clap::{Args, Parser, Subcommand};
use clap_complete::Shell;
use std::ffi::OsString;
use std::net::SocketAddr;
use std::path::PathBuf;

const EXAMPLES: &str = "\
Examples:
  gslb-node demo                      # run a demo cluster on this machine
  gslb-node demo --more               # list more commands to try in the demo
  gslb-node check --config node.toml  # find problems that would prevent a start
  gslb-node --config node.toml        # run a node until SIGTERM or Ctrl-C
  gslb-node --join 192.0.2.53:8053 --token-file fra-2.token --dir fra-2
  gslb-node data verify --config node.toml
  gslb-node ctl status                # the same as gslbctl status
  gslb-node completions bash > /etc/bash_completion.d/gslb-node

The node logs to standard error. For more detail, set GSLB_LOG=debug. For more detail from one module, set a \
filter such as GSLB_LOG=info,gslb_node::probe=debug.

Exit codes: 0 success, 1 failure, 2 invalid usage or configuration, 3 storage error.";

/// Run a node of a global DNS traffic manager.
#[derive(Debug, Parser)]
#[command(name = "gslb-node", version = gslb_api::version::text(), after_help = EXAMPLES)]
#[command(args_conflicts_with_subcommands = true, arg_required_else_help = true)]
pub(super) struct Cli {
    /// Run a node with this configuration file
    #[arg(long, value_name = "FILE")]
    pub(super) config: Option<PathBuf>,
    /// Join a cluster through this API address before starting, unless the node has already joined
    #[arg(long, value_name = "HOST:PORT", requires = "token_file")]
    pub(super) join: Option<String>,
    /// The file with the token from `gslbctl node invite`
    #[arg(long, value_name = "FILE", requires = "join")]
    pub(super) token_file: Option<PathBuf>,
    /// Create the joining node's files in this directory, unless the directory already contains a node.toml
    #[arg(long, value_name = "DIR", requires = "join", conflicts_with = "config")]
    pub(super) dir: Option<PathBuf>,
    /// Write this continent into the new node.toml: AF, AN, AS, EU, NA, OC or SA
    #[arg(long, value_name = "CODE", requires = "dir", conflicts_with = "config")]
    pub(super) continent: Option<geo::Continent>,
    /// Join the cluster but do not start the node, so that a service manager can start it
    #[arg(long, requires = "join")]
    pub(super) no_start: bool,
    /// Exit when standard input closes, for example when the parent process is gone
    #[arg(long, hide = true)]
    pub(super) end_with_stdin: bool,
    #[command(subcommand)]
    pub(super) command: Option<Command>,
}

#[derive(Debug, Subcommand)]
pub(super) enum Command {
    /// Check that a node can start on this machine with a configuration file
    Check {
        /// The node's configuration file
        #[arg(long, value_name = "FILE")]
        config: PathBuf,
    },
    /// Check whether the node on this machine is ready for queries (exit code 0) or not (1)
    Ready {
        /// The node's configuration file
        #[arg(long, value_name = "FILE")]
        config: PathBuf,
    },
    /// Copy a node's files, for example from a Kubernetes Secret, and restrict their permissions
    Copy {
        /// The directory that gslbctl created
        from: PathBuf,
        /// The directory that the node runs in; existing data is kept
        to: PathBuf,
        /// A line to append to the copied node.toml; repeatable
        #[arg(long, value_name = "LINE")]
        append: Vec<String>,
        /// The node's continent, unless node.toml declares one
        #[arg(long, value_name = "CODE")]
        continent: Option<geo::Continent>,
    },
    /// Inspect a node's data directory
    #[command(subcommand)]
    Data(Data),
    /// Run a demo cluster on this machine, with three nodes and endpoints in three regions
    Demo(Demo),
    /// Run gslbctl with the given arguments
    #[command(disable_help_flag = true)]
    Ctl {
        /// Arguments for gslbctl
        #[arg(trailing_var_arg = true, allow_hyphen_values = true, value_name = "ARGS")]
        args: Vec<OsString>,
    },
    /// Print a shell completion script
    Completions {
        /// The shell to generate the script for
        shell: Shell,
    },
    /// Print the man page, in roff format
    Man,
}

/// Inspect a node's data directory.
#[derive(Debug, Subcommand)]
pub(super) enum Data {
    /// Check every file in a data directory for damage, without changing anything
    ///
    /// The Raft log can be checked only while the node is stopped. The exit code is 0 if the data is intact, 1 if some
    /// files were not checked, and 3 if a file is damaged.
    Verify {
        /// The node's configuration file, which names the data directory
        #[arg(long, value_name = "FILE", conflicts_with = "folder")]
        config: Option<PathBuf>,
        /// The data directory
        #[arg(value_name = "DIR", required_unless_present = "config")]
        folder: Option<PathBuf>,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
}

#[derive(Debug, Args)]
#[command(args_conflicts_with_subcommands = true)]
pub(super) struct Demo {
    /// Keep the demo's temporary directory when the demo ends
    #[arg(long)]
    pub(super) keep: bool,
    /// Open DNS and the console on this address, such as 0.0.0.0 in a container [default: only 127.0.0.1]
    #[arg(long, value_name = "ADDRESS", conflicts_with = "at")]
    pub(super) listen: Option<std::net::IpAddr>,
    /// Print more commands to try in the running demo, or start a demo if none is running
    #[arg(long)]
    pub(super) more: bool,
    /// The address of the demo, if more than one demo is running
    #[arg(long, value_name = "ADDRESS:PORT", requires = "more")]
    pub(super) at: Option<SocketAddr>,
    #[command(subcommand)]
    pub(super) switch: Option<Switch>,
}

/// Control a running demo.
#[derive(Debug, Subcommand)]
pub(super) enum Switch {
    /// Stop the endpoints of a region, and wait until all nodes have noticed
    Kill(Target),
    /// Restart the endpoints of a region, and wait until all nodes have noticed
    Revive(Target),
}

#[derive(Debug, Args)]
pub(super) struct Target {
    /// The region: eu, na or as
    pub(super) region: String,
    /// The address of the demo, if more than one demo is running
    #[arg(long, value_name = "ADDRESS:PORT", default_value_t = crate::demo::CONTROL_ADDRESS)]
    pub(super) at: SocketAddr,
}
