//! Indexes and measures the lists that functions such as `ifportup()` return. The contents of such a list are known
//! only at query time, so each operation yields another selection.

use super::functions::items;
use super::value::{Backup, Picked, Selector, Value};
use std::ops::RangeInclusive;
use std::rc::Rc;

/// Evaluates `list[key]`.
pub(super) fn index(list: &Rc<Picked>, key: &Value) -> Result<Value, String> {
    let picked = match key {
        Value::Random(1, None) => select_again(list, Selector::Random(1))?,
        _ => match (list.selector, key.number::<usize>()?) {
            (_, position) if !lengths(list).contains(&position) => return Ok(Value::Nil),
            // The first of all healthy items: the items form a failover order.
            (Selector::All, 1) => {
                let sets = list.items().map(|item| vec![item.clone()]).collect();
                Picked { sets, selector: Selector::All, backup: first_of(list.backup, 1) }
            }
            (Selector::Random(_), position) if position == 1 || list.backup.is_none() => {
                let backup = first_of(list.backup, 1);
                Picked { selector: Selector::Random(1), backup, ..Picked::clone(list) }
            }
            (_, 1) => Picked { backup: first_of(list.backup, 1), ..Picked::clone(list) },
            (_, position) => return Ok(Value::LaterItem(Rc::clone(list), position)),
        },
    };
    Ok(Value::PickedOne(picked.into()))
}

fn first_of(backup: Option<Backup>, count: usize) -> Option<Backup> {
    let is_all = backup == Some(Backup::Among(Selector::All));
    if is_all { Some(Backup::First(count)) } else { backup }
}

/// Recognizes a table such as `{list[1], list[2], list[3]}`, and returns the selection that it stands for. Returns
/// `None` for any other values.
pub(super) fn leading_items(values: &[Value]) -> Option<Picked> {
    let [first, later @ ..] = values else { return None };
    let Value::LaterItem(list, _) = later.first()? else { return None };
    let expected = (2..=values.len()).map(|position| Value::LaterItem(Rc::clone(list), position));
    let is_first = index(list, &Value::Text("1".into())).as_ref() == Ok(first);
    let selector = match lengths(list).contains(&(values.len() + 1)) {
        true => Selector::Random(u32::try_from(values.len()).ok()?),
        false => list.selector,
    };
    let backup = first_of(list.backup, values.len());
    (is_first && expected.eq(later.iter().cloned())).then(|| Picked {
        sets: list.sets.clone(),
        selector,
        backup,
    })
}

/// Evaluates `values[math.random(first, last)]`.
pub(super) fn index_at_random(
    values: &[Value],
    first: usize,
    last: Option<usize>,
) -> Result<Value, String> {
    let range = first.checked_sub(1).zip(last).and_then(|(start, end)| values.get(start..end));
    let range = range.ok_or("math.random() can return a position outside the table")?;
    Ok(Value::PickedOne(Picked::among(items(range)?, Selector::Random(1)).into()))
}

/// Evaluates `math.random()`.
pub(super) fn random(arguments: &[Value]) -> Result<Value, String> {
    let (first, last) = match arguments {
        [last] => (1, last),
        [first, last] => (first.number()?, last),
        _ => return Err("math.random() is supported only as the index of a table".to_owned()),
    };
    let last = if let Value::Length(_) = last { None } else { Some(last.number()?) };
    Ok(Value::Random(first, last))
}

/// Applies `selector` to the result of another selection, as in `pickclosest(ifportup(...))`.
pub(super) fn select_again(list: &Picked, selector: Selector) -> Result<Picked, String> {
    let combine = |inner: Selector| match (inner, selector) {
        (Selector::All, _) => Ok(selector),
        (Selector::Random(inner), Selector::Random(outer)) => {
            Ok(Selector::Random(inner.min(outer)))
        }
        (Selector::Random(2..), _) => Err("it selects from a random sample".to_owned()),
        _ => Ok(inner),
    };
    let backup = match list.backup {
        Some(Backup::Among(inner)) => Some(Backup::Among(combine(inner)?)),
        other => other,
    };
    Ok(Picked { sets: list.sets.clone(), selector: combine(list.selector)?, backup })
}

/// Returns the lengths that a list can have while some of its items are up.
pub(super) fn lengths(list: &Picked) -> RangeInclusive<usize> {
    let largest = list.sets.iter().map(Vec::len).max().unwrap_or(0);
    1..=match list.selector {
        Selector::All => largest,
        Selector::Random(count) => largest.min(count as usize),
        Selector::Hashed | Selector::Closest => 1,
    }
}
