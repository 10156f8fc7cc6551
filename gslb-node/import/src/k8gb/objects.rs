//! Reads the Kubernetes objects of all input files, and determines the cluster of each object.

use crate::yaml::{self, Node};
use crate::{Input, Origin};
use gslb_model::Fault;
use std::collections::BTreeSet;

pub(super) struct Object {
    pub(super) node: Node,
    /// Geo tag of the cluster that the object belongs to.
    pub(super) cluster: String,
    /// Whether `cluster` was guessed from the file name.
    pub(super) is_cluster_guessed: bool,
    file: String,
}

impl Object {
    pub(super) fn kind(&self) -> &str {
        self.node.text("kind").unwrap_or_default()
    }

    pub(super) fn name(&self) -> &str {
        self.node.text("metadata.name").unwrap_or_default()
    }

    pub(super) fn namespace(&self) -> &str {
        self.node.text("metadata.namespace").unwrap_or("default")
    }

    /// Returns the value of the annotation `k8gb.io/NAME`.
    pub(super) fn annotation(&self, name: &str) -> Option<&str> {
        let mut all = self.node.entries_of("metadata.annotations");
        all.find(|(key, _)| key.strip_prefix("k8gb.io/") == Some(name))?.1.as_text()
    }

    pub(super) fn origin(&self) -> Origin {
        let object = format!("{} {}/{}", self.kind(), self.namespace(), self.name());
        Origin::new(&self.file, Some(self.node.line), object)
    }
}

/// Reads the objects of all input files. Only Gslb objects state their cluster. Other objects get the cluster of the
/// Gslb objects in the same list, or else in the same file.
pub(super) fn read(input: &Input<'_>) -> Result<Vec<Object>, Fault> {
    let mut objects = Vec::new();
    for file in input.texts(&[".yaml", ".yml", ".json"])? {
        let parsed = yaml::parse(&file.text, &mut |_| Err("Kubernetes has no !include".to_owned()));
        let documents = parsed.map_err(|error| file.error(Some(error.line), error.message))?;
        let lists: Vec<&[Node]> = documents
            .iter()
            .map(|document| document.get("items").unwrap_or(document).list())
            .collect();
        let file_tag = only_tag(lists.iter().copied().flatten());
        let name = file.path.rsplit('/').next().unwrap_or_default();
        let stem = name.rsplit_once('.').map_or(name, |(stem, _)| stem);
        for list in &lists {
            let list_tag = only_tag(list.iter());
            for node in *list {
                let tag = node.text("status.geoTag").or(list_tag).or(file_tag);
                objects.push(Object {
                    node: node.clone(),
                    cluster: tag.unwrap_or(stem).to_owned(),
                    is_cluster_guessed: tag.is_none(),
                    file: file.path.clone(),
                });
            }
        }
    }
    Ok(objects)
}

fn only_tag<'n>(nodes: impl Iterator<Item = &'n Node>) -> Option<&'n str> {
    let tags: BTreeSet<&str> = nodes.filter_map(|node| node.text("status.geoTag")).collect();
    tags.first().copied().filter(|_| tags.len() == 1)
}
