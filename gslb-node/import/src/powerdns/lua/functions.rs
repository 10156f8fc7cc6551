//! The PowerDNS Lua functions that select answers.

use super::lists::select_again;
use super::value::{Backup, Check, Item, Picked, Selector, Value};
use std::rc::Rc;

pub(super) fn pick(function: &str, arguments: &[Value]) -> Result<Value, String> {
    let argument = |at: usize| arguments.get(at).unwrap_or(&Value::Nil);
    let (first, second) = (argument(0), argument(1));
    let one = |picked: Picked| Value::PickedOne(picked.into());
    let list = |picked: Picked| Value::PickedList(picked.into());
    Ok(match function {
        "all" => first.clone(),
        "pickrandom" => one(select(first, Selector::Random(1))?),
        "pickrandomsample" => list(select(second, Selector::Random(first.number()?))?),
        "pickhashed" => one(select(first, Selector::Hashed)?),
        "pickclosest" => one(select(first, Selector::Closest)?),
        "pickwrandom" => one(Picked::among(weighted(first)?, Selector::Random(1))),
        "pickwhashed" | "pickchashed" => one(Picked::among(weighted(first)?, Selector::Hashed)),
        "ifportup" => {
            let port = Some(first.number()?);
            let check = Check { kind: "tcp".to_owned(), port, ..Check::default() };
            list(checked(sets(second, check, argument(2))?, argument(2))?)
        }
        "ifurlup" => list(checked(sets(second, url(first.text()?)?, argument(2))?, argument(2))?),
        "ifurlextup" => list(checked(sets_with_own_urls(first, second)?, second)?),
        _ => return Err(format!("{function}() has no equivalent")),
    })
}

/// Selects from a table, or from the result of another function.
fn select(list: &Value, selector: Selector) -> Result<Picked, String> {
    match list {
        Value::PickedList(picked) => select_again(picked, selector),
        _ => Ok(Picked::among(items(list.list())?, selector)),
    }
}

pub(super) fn items(values: &[Value]) -> Result<Vec<Item>, String> {
    values.iter().map(|value| Ok(Item::new(value.text()?, 1))).collect()
}

fn weighted(list: &Value) -> Result<Vec<Item>, String> {
    let pair = |pair: &Value| match pair.list() {
        [weight, data] => Ok(Item::new(data.text()?, weight.number()?)),
        _ => Err("expected pairs such as {10, '192.0.2.1'}".to_owned()),
    };
    list.list().iter().map(pair).collect()
}

/// Parses a list of addresses, or a list of address lists, into address sets with one health check.
fn sets(value: &Value, check: Check, options: &Value) -> Result<Vec<Vec<Item>>, String> {
    let check = Rc::new(with_options(check, options)?);
    let with_check = |item| Item { check: Some(Rc::clone(&check)), ..item };
    let set = |set: &Value| -> Result<Vec<Item>, String> {
        Ok(items(set.list())?.into_iter().map(with_check).collect())
    };
    match value.list() {
        sets @ [Value::Table(_), ..] => sets.iter().map(set).collect(),
        _ => Ok(vec![set(value)?]),
    }
}

/// Parses the argument of `ifurlextup()`, a list of address sets with a health check URL for each address.
fn sets_with_own_urls(groups: &Value, options: &Value) -> Result<Vec<Vec<Item>>, String> {
    let item = |(address, check_url): (&str, &Value)| -> Result<Item, String> {
        let mut check = with_options(url(check_url.text()?)?, options)?;
        let host = check.host.take().unwrap_or_default();
        check.probe = Some(check.port.take().map_or(host.clone(), |port| format!("{host}:{port}")));
        Ok(Item { check: Some(check.into()), ..Item::new(address, 1) })
    };
    groups.list().iter().map(|group| group.fields().map(item).collect()).collect()
}

fn with_options(mut check: Check, options: &Value) -> Result<Check, String> {
    for (option, value) in options.fields() {
        match (option, value) {
            ("selector" | "backupSelector", _) => {}
            ("headers", _) => {
                for (name, value) in value.fields() {
                    check.headers.push(format!("{name}: {}", value.text()?));
                }
            }
            (_, Value::Flag(flag)) => drop(check.options.insert(option.into(), flag.to_string())),
            _ => drop(check.options.insert(option.into(), value.text()?.to_owned())),
        }
    }
    Ok(check)
}

/// Builds the result of a health check function from its address sets and the selectors in its options.
fn checked(sets: Vec<Vec<Item>>, options: &Value) -> Result<Picked, String> {
    let option = |key: &str| {
        let found = options.fields().find(|(option, _)| *option == key);
        found.map_or(Ok("random"), |(_, value)| value.text())
    };
    let selector = |name: &str| match name {
        "random" => Ok(Selector::Random(1)),
        "all" => Ok(Selector::All),
        "hashed" => Ok(Selector::Hashed),
        "pickclosest" => Ok(Selector::Closest),
        other => Err(format!("the selector {other:?} has no equivalent")),
    };
    let backup = match option("backupSelector")? {
        "empty" => Backup::Empty,
        // PowerDNS treats an unknown selector as `random`.
        name => Backup::Among(selector(name).unwrap_or(Selector::Random(1))),
    };
    Ok(Picked { sets, selector: selector(option("selector")?)?, backup: Some(backup) })
}

fn url(text: &str) -> Result<Check, String> {
    let invalid_url = || format!("{text:?} is not a URL such as https://www.example.com/health");
    let (scheme, rest) = text.split_once("://").unwrap_or(("http", text));
    let (authority, path) = rest.split_at(rest.find(['/', '?']).unwrap_or(rest.len()));
    let (host, port) = match authority.rsplit_once(':').filter(|_| !authority.ends_with(']')) {
        Some((host, port)) => (host, Some(port.parse().map_err(|_| invalid_url())?)),
        None => (authority, None),
    };
    let kind = scheme.to_ascii_lowercase();
    if host.is_empty() || host.contains('@') || !["http", "https"].contains(&kind.as_str()) {
        return Err(invalid_url());
    }
    let path = format!("/{}", path.strip_prefix('/').unwrap_or(path));
    Ok(Check { kind, host: Some(host.to_owned()), port, path, ..Check::default() })
}
