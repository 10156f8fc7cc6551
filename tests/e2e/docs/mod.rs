//! Tests that keep the documentation in line with the product.
//!
//! The tests generate the reference pages and the OpenAPI document from the code, and compare them with the committed
//! files. `readme` checks commands and links, and `examples` runs the tutorial and the recipes.

mod command_reference;
mod examples;
mod man_pages;
mod openapi;
mod readme;
mod reference;
