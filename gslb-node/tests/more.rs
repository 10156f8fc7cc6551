//! Prints a reminder after `cargo test` that `cargo verify` runs further checks.

fn main() {
    println!(
        "\nThese tests start no nodes. `cargo verify` adds lints and the main end-to-end tests, and \
         `cargo verify --full` runs every check.\n"
    );
}
