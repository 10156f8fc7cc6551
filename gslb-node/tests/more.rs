//! Prints a reminder after `cargo test` that `cargo verify` runs further checks.

fn main() {
    if std::env::args().any(|it| it == "--list" || it == "--report-time") {
        return;
    }
    println!(
        "\n`cargo test` starts no nodes. `cargo verify` includes lints and the main end-to-end tests, and \
         `cargo verify --full` runs every check.\n"
    );
}
