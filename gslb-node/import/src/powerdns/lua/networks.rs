//! Shortens the long network lists of scripts. A script runs once for each network that it tests, and each run reads
//! the whole list. Networks that no script can tell apart therefore form a class, and only one of them stays in the lists.

use super::syntax::{Expression, Statement};
use crate::clients::Clients;
use crate::daemon::Networks;
use geo::Prefix;
use std::collections::{BTreeMap, HashSet};

/// Minimum length of a list that is shortened. Shorter lists cost little, and scripts may index them by position.
const LIST_MIN: usize = 32;

/// What makes the scripts treat a network differently from other networks.
#[derive(PartialEq, Eq, Hash)]
enum Class {
    /// The network contains another network, or occurs outside of long lists.
    Alone(Prefix),
    /// The numbers of the lists that have the network, and the narrowest other network that contains it.
    Listed(Vec<usize>, Option<Prefix>),
}

/// Removes all but the first network of each class from the long lists of `scripts`.
pub(super) fn shorten(scripts: &mut [&mut Vec<Statement>]) -> Networks {
    let (mut listed, mut occurrences) = (BTreeMap::<Prefix, Vec<usize>>::new(), BTreeMap::new());
    let mut number = 0;
    let mut count = |expression: &mut Expression| {
        if let Some(prefix) = network(expression) {
            *occurrences.entry(prefix).or_insert(0) += 1;
        } else if let Some(entries) = long_list(expression) {
            number += 1;
            for prefix in entries.iter().filter_map(listed_network) {
                listed.entry(prefix).or_default().push(number);
            }
        }
    };
    scripts.iter_mut().for_each(|script| visit_block(script, &mut count));
    let parent = |prefix: Prefix| {
        Clients::Network(prefix).ancestors().skip(1).find_map(|wider| match wider {
            Clients::Network(wider) if occurrences.contains_key(&wider) => Some(wider),
            _ => None,
        })
    };
    let parents: HashSet<Prefix> = occurrences.keys().copied().filter_map(parent).collect();
    let networks = Networks::new(listed.into_iter().map(|(prefix, lists)| {
        let is_alone = prefix.length() == 0
            || parents.contains(&prefix)
            || occurrences.get(&prefix) != Some(&lists.len());
        (prefix, if is_alone { Class::Alone(prefix) } else { Class::Listed(lists, parent(prefix)) })
    }));
    let mut remove = |expression: &mut Expression| {
        if let Some(entries) = long_list(expression) {
            entries.retain(|entry| {
                listed_network(entry).is_none_or(|prefix| networks.is_first(&prefix))
            });
        }
    };
    scripts.iter_mut().for_each(|script| visit_block(script, &mut remove));
    networks
}

type Entry = (Option<Expression>, Expression);

fn long_list(expression: &mut Expression) -> Option<&mut Vec<Entry>> {
    match expression {
        Expression::Table(entries) if entries.len() >= LIST_MIN => Some(entries),
        _ => None,
    }
}

fn network(expression: &Expression) -> Option<Prefix> {
    let Expression::Text(text) = expression else { return None };
    let Ok(Clients::Network(prefix)) = Clients::network(text) else { return None };
    Some(prefix)
}

/// Returns the network of a list entry. An address without a prefix length is not included, because it may be an answer.
fn listed_network(entry: &Entry) -> Option<Prefix> {
    match entry {
        (None, value @ Expression::Text(text)) if text.contains('/') => network(value),
        _ => None,
    }
}

fn visit_block(block: &mut [Statement], each: &mut dyn FnMut(&mut Expression)) {
    for statement in block {
        match statement {
            Statement::Set(_, value)
            | Statement::Local(_, value)
            | Statement::Call(value)
            | Statement::Return(value) => visit(value, each),
            Statement::If(branches) => {
                for (condition, block) in branches {
                    visit(condition, each);
                    visit_block(block, each);
                }
            }
        }
    }
}

/// Calls `each` with an expression, and then with every expression in it.
fn visit(expression: &mut Expression, each: &mut dyn FnMut(&mut Expression)) {
    each(expression);
    let parts: Vec<&mut Expression> = match expression {
        Expression::Nil | Expression::Flag(_) | Expression::Text(_) | Expression::Variable(_) => {
            return;
        }
        Expression::Table(entries) => {
            entries.iter_mut().flat_map(|(key, value)| key.iter_mut().chain([value])).collect()
        }
        Expression::Not(part) | Expression::Length(part) => vec![&mut **part],
        Expression::Field { table: left, key: right }
        | Expression::Equal(left, right)
        | Expression::Less(left, right) => vec![&mut **left, &mut **right],
        Expression::Call { arguments: parts, .. }
        | Expression::Or(parts)
        | Expression::And(parts)
        | Expression::Joined(parts) => parts.iter_mut().collect(),
    };
    parts.into_iter().for_each(|part| visit(part, each));
}

#[cfg(test)]
mod tests {
    use super::LIST_MIN;
    use crate::testing::import;

    #[test]
    fn every_network_of_a_long_list_keeps_its_answer() {
        let list: String = (0..LIST_MIN + 8).map(|net| format!("'10.{net}.0.0/16',")).collect();
        let zone = format!(
            "$ORIGIN example.com.\n@ 60 SOA ns h 1 9 9 9 9\n@ 60 NS ns.example.net.\n\
             config 60 LUA LUA \"offices={{{list}}}\"\n\
             www 60 LUA A \";include('config') if netmask({{'10.4.0.0/15','10.7.0.0/16','10.9.1.0/24'}}) then \
             return '192.0.2.1' elseif netmask(offices) then return '192.0.2.2' end return '192.0.2.3'\"\n"
        );
        let imported = import("powerdns", &[("db.example.com", &zone)]);
        for (client, host) in [
            ("0.0", 2),
            ("4.0", 1),
            ("5.0", 1),
            ("6.0", 2),
            ("7.0", 1),
            ("9.0", 2),
            ("9.1", 1),
            ("39.0", 2),
            ("40.0", 3),
        ] {
            let answer = imported.answer("www.example.com", &format!("10.{client}.1"), &[]);
            assert_eq!(answer, format!("192.0.2.{host}"), "{client}");
        }
    }
}
