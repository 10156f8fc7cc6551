//! Prints a reminder after `cargo test` that `cargo verify` runs further checks.

fn main() {
    println!(
        "\nThese tests start no nodes. `cargo verify` runs all checks and installs what they need; `cargo verify --quick` \
         takes formatting, lints and unit tests.\n"
    );
}
