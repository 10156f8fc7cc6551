//! Recognises the files of Terraform that contain no readable records, and describes how to get a readable file.

use crate::Text;
use crate::route53::json::Object;

pub(in crate::route53) const CONFIGURATION_HINT: &str = "this is Terraform configuration, whose values only \
     Terraform can compute: in its directory, run `terraform show -json > state.json` or `terraform state pull > \
     state.json`, and import that file";

pub(in crate::route53) const EMPTY_HINT: &str = "nothing to import: this state or plan has no Route 53 records. \
     Run `terraform show -json > state.json` in the directory and workspace that manage the records";

const PLAN_HINT: &str = "this plan is not in the format of `terraform show -json`: save it with `terraform plan -out \
     PLAN`, run `terraform show -json PLAN > plan.json`, and import that file";

const ENCRYPTED_HINT: &str =
    "this file is encrypted: run `tofu show -json > state.json`, and import that file";

const BACKEND_HINT: &str = "this file only names the backend that has the state: run `terraform state pull > \
     state.json`, and import that file";

/// Returns whether a path names a configuration or variable file.
pub(in crate::route53) fn is_configuration(path: &str) -> bool {
    let path = path.to_lowercase();
    let stem = path.strip_suffix(".json").unwrap_or(&path);
    [".tf", ".tofu", ".tfvars", ".hcl"].iter().any(|suffix| stem.ends_with(suffix))
}

pub(super) fn hint_for_text(text: &Text) -> Option<&'static str> {
    // The output of `show` and `plan` without `-json` also has resource blocks.
    let starts_block = |line: &str| {
        let line = line.trim_start_matches([' ', '+', '-', '~', '/']);
        ["resource \"", "module \"", "provider \""].iter().any(|start| line.starts_with(start))
    };
    // A saved plan is a ZIP archive.
    if text.text.starts_with("PK\u{3}\u{4}") {
        return Some(PLAN_HINT);
    }
    let is_json = text.text.trim_start().starts_with(['{', '[']);
    // A file such as `state.tf.json` may also be a state. Its keys decide later.
    let is_hcl = !is_json && (is_configuration(&text.path) || text.text.lines().any(starts_block));
    is_hcl.then_some(CONFIGURATION_HINT)
}

pub(super) fn hint_for_json(document: Object<'_>) -> Option<&'static str> {
    let has = |key: &str| document.get(key).is_some();
    if document.at(&["resource", "aws_route53_record"]).is_some() {
        Some(CONFIGURATION_HINT)
    } else if has("@level") {
        Some(PLAN_HINT)
    } else if has("encrypted_data") {
        Some(ENCRYPTED_HINT)
    } else if has("backend") && has("version") && !has("resources") {
        Some(BACKEND_HINT)
    } else {
        None
    }
}
