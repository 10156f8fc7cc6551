//! Checks that the share of each region and endpoint is within one point of its weights, for random names.

use gslb_test_model::shares::check_seeds;
use gslb_tests::load::random::seeds;

#[test]
fn shares_follow_the_weights() {
    check_seeds(seeds(0..50));
}

mod long {
    use super::*;

    #[test]
    fn shares_of_1000_names_follow_the_weights() {
        check_seeds(seeds(0..1_000));
    }
}
