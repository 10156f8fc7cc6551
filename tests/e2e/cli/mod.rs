//! Tests of the command-line tools and the console.
//!
//! The tests run commands as a user types them, and check the output, the exit codes and the pages.

mod compare;
pub(crate) mod console;
mod console_accessibility;
mod console_apps;
mod console_forms;
mod console_freshness;
mod console_last_hour;
mod console_names_and_zones;
mod console_overview;
mod console_proxy;
mod console_routes;
mod console_scene;
mod demo;
mod demo_drills;
mod doctor;
mod first_hour;
mod generated_files;
mod names;
mod replay;
pub(crate) mod startup_errors;
pub(crate) mod top;
mod user_input;
mod watching;
