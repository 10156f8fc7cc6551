//! Runs a Lua script for one client. A Lua function that would run health checks or pick at random returns all of its
//! candidates instead of choosing one.

use super::functions::{items, pick};
use super::lists::{index, index_at_random, leading_items, lengths, random};
use super::location::{Finding, Location};
use super::syntax::{Expression, Statement};
use super::value::{Backup, Item, Picked, Selector, Table, Value};
use crate::powerdns::branches::Client;
use std::collections::HashMap;
use std::rc::Rc;

/// Maximum number of `include()` calls in one script run.
const INCLUDES_MAX: usize = 16;
/// Maximum length of a string in bytes, and maximum number of values in a table and its nested tables. Without this
/// limit, a short script could double a string or a table repeatedly.
const SIZE_MAX: usize = 1 << 16;
/// Maximum nesting depth of Lua tables.
const TABLE_DEPTH_MAX: usize = 32;

/// A function that takes a name and returns the statements of its `LUA LUA` records, which scripts load with
/// `include()`.
pub(super) type Includes<'r> = &'r dyn Fn(&str) -> Result<&'r [Statement], String>;

pub(super) struct Run<'r> {
    pub(super) location: Location<'r>,
    includes: Includes<'r>,
    included: usize,
    variables: HashMap<String, Value>,
    /// Items that are down in this run. A health check with `backupSelector='empty'` returns an empty list if all of
    /// its items are among these.
    down: &'r [Item],
    /// The non-empty results that the script has tested for emptiness.
    tested: Vec<Rc<Picked>>,
}

impl<'r> Run<'r> {
    pub(super) fn new(client: &'r Client, includes: Includes<'r>, down: &'r [Item]) -> Self {
        let variables = HashMap::from([("bestwho".to_owned(), Value::ClientAddress)]);
        let location = Location::new(client);
        Self { location, includes, included: 0, variables, down, tested: Vec::new() }
    }

    pub(super) fn answer(&mut self, script: &[Statement]) -> Result<Picked, String> {
        let value = self.block(script)?.unwrap_or_default();
        let values: Vec<Value> =
            value.list().iter().filter(|value| **value != Value::Nil).cloned().collect();
        let picked = match (values.as_slice(), leading_items(&values)) {
            ([_, Value::LaterItem(list, _), ..], Some(picked)) => {
                let is_cut = list.selector == Selector::All && picked.selector != Selector::All;
                self.location.findings.extend(is_cut.then_some(Finding::LeadingItems));
                picked
            }
            ([], _) => Picked::default(),
            ([Value::PickedOne(picked) | Value::PickedList(picked)], _) => Picked::clone(picked),
            (values, _) => Picked::among(items(values)?, Selector::All),
        };
        if self.tested.iter().any(|tested| !tested.items().eq(picked.items())) {
            return Err("its answer depends on the health of other addresses".to_owned());
        }
        Ok(picked)
    }

    /// Executes a block of statements. Returns the value of its `return` statement, or `None` if no `return` is
    /// reached.
    fn block(&mut self, block: &[Statement]) -> Result<Option<Value>, String> {
        for statement in block {
            match statement {
                Statement::Set(name, value) | Statement::Local(name, value) => {
                    let value = self.value(value)?;
                    self.variables.insert(name.clone(), value);
                }
                Statement::Call(call) => drop(self.value(call)?),
                Statement::Return(value) => return self.value(value).map(Some),
                Statement::If(branches) => {
                    for (condition, block) in branches {
                        let condition = self.value(condition)?;
                        if self.is_true(&condition) {
                            match self.scoped_block(block)? {
                                None => break,
                                returned => return Ok(returned),
                            }
                        }
                    }
                }
            }
        }
        Ok(None)
    }

    /// Executes a nested block, and then restores the variables that its `local` statements have hidden.
    fn scoped_block(&mut self, block: &[Statement]) -> Result<Option<Value>, String> {
        let (mut hidden, mut returned) = (Vec::new(), None);
        for statement in block {
            if let Statement::Local(name, _) = statement {
                hidden.push((name, self.variables.get(name).cloned().unwrap_or_default()));
            }
            returned = self.block(std::slice::from_ref(statement))?;
            if returned.is_some() {
                break;
            }
        }
        self.variables.extend(hidden.into_iter().rev().map(|(name, value)| (name.clone(), value)));
        Ok(returned)
    }

    fn value(&mut self, expression: &Expression) -> Result<Value, String> {
        Ok(match expression {
            Expression::Nil => Value::Nil,
            Expression::Flag(flag) => Value::Flag(*flag),
            Expression::Text(text) => Value::Text(text.as_str().into()),
            Expression::Variable(name) => match self.variables.get(name) {
                Some(value) => value.clone(),
                None => {
                    return Err(format!("the variable {name} is not set, or has no equivalent"));
                }
            },
            Expression::Table(entries) => self.table(entries)?,
            Expression::Field { table, key } => match &**table {
                Expression::Variable(name) if name == "GeoIPQueryAttribute" => self.value(key)?,
                _ => {
                    let (table, key) = (self.value(table)?, self.value(key)?);
                    self.field(&table, &key)?
                }
            },
            Expression::Call { function, arguments } => {
                let values = arguments.iter().map(|argument| self.value(argument));
                let arguments: Vec<Value> = values.collect::<Result<_, _>>()?;
                self.call(function, &arguments)?
            }
            Expression::Not(value) => {
                let value = self.value(value)?;
                Value::Flag(!self.is_true(&value))
            }
            Expression::Length(value) => match self.value(value)? {
                Value::PickedList(picked) => Value::Length(picked),
                Value::Table(table) => Value::Text(table.list.len().to_string().into()),
                other => Value::Text(other.text()?.len().to_string().into()),
            },
            Expression::Equal(left, right) => {
                let (left, right) = (self.value(left)?, self.value(right)?);
                Value::Flag(self.equals(&left, &right)?)
            }
            Expression::Less(left, right) => {
                let (left, right) = (self.value(left)?, self.value(right)?);
                Value::Flag(self.compare(&left, &right, usize::lt)?)
            }
            Expression::Or(parts) | Expression::And(parts) => {
                let mut value = Value::Nil;
                for part in parts {
                    value = self.value(part)?;
                    if self.is_true(&value) == matches!(expression, Expression::Or(_)) {
                        break;
                    }
                }
                value
            }
            Expression::Joined(parts) => self.joined(parts)?,
        })
    }

    fn is_true(&mut self, value: &Value) -> bool {
        match value {
            Value::PickedOne(picked) => self.record_test(picked),
            Value::LaterItem(list, _) => self.tested.push(Rc::clone(list)),
            _ => {}
        }
        !matches!(value, Value::Nil | Value::Flag(false))
    }

    fn record_test(&mut self, picked: &Rc<Picked>) {
        if picked.backup == Some(Backup::Empty) {
            self.tested.push(Rc::clone(picked));
        }
    }

    fn equals(&mut self, left: &Value, right: &Value) -> Result<bool, String> {
        match (left, right) {
            (Value::Nil, other) | (other, Value::Nil) => {
                Ok(!self.is_true(other) && *other == Value::Nil)
            }
            (Value::Code(code), other) | (other, Value::Code(code)) => {
                self.location.equals(*code, other.text()?)
            }
            (Value::Length(_), _) | (_, Value::Length(_)) => self.compare(left, right, usize::eq),
            (Value::Flag(_) | Value::Table(_), _) | (_, Value::Flag(_) | Value::Table(_)) => {
                Ok(left == right)
            }
            _ => Ok(left.text()? == right.text()?),
        }
    }

    /// Compares two numbers. The length of a picked list must give the same result for all of its possible values.
    fn compare(
        &mut self,
        left: &Value,
        right: &Value,
        holds: fn(&usize, &usize) -> bool,
    ) -> Result<bool, String> {
        let (picked, results): (_, Vec<bool>) = match (left, right) {
            (Value::Length(picked), number) => {
                let number = number.number::<usize>()?;
                (picked, lengths(picked).map(|length| holds(&length, &number)).collect())
            }
            (number, Value::Length(picked)) => {
                let number = number.number::<usize>()?;
                (picked, lengths(picked).map(|length| holds(&number, &length)).collect())
            }
            _ => return Ok(holds(&left.number()?, &right.number()?)),
        };
        self.record_test(picked);
        match results.contains(&true) {
            true if results.contains(&false) => Err("it counts the addresses that are up".into()),
            result => Ok(result),
        }
    }

    fn joined(&mut self, parts: &[Expression]) -> Result<Value, String> {
        let mut text = String::new();
        for part in parts {
            match self.value(part)? {
                Value::Code(code) => text += &self.location.text(code)?,
                value => text += value.text()?,
            }
            if text.len() > SIZE_MAX {
                return Err(format!("a string has more than {SIZE_MAX} bytes"));
            }
        }
        Ok(Value::Text(text.into()))
    }

    fn table(&mut self, entries: &[(Option<Expression>, Expression)]) -> Result<Value, String> {
        let mut table = Table::default();
        for (key, value) in entries {
            let value = self.value(value)?;
            table.size += 1;
            if let Value::Table(inner) = &value {
                table.size += inner.size;
                table.depth = table.depth.max(inner.depth + 1);
            }
            match key {
                Some(key) => drop(table.fields.insert(self.value(key)?.text()?.into(), value)),
                None => table.list.push(value),
            }
        }
        if table.size > SIZE_MAX || table.depth > TABLE_DEPTH_MAX {
            return Err(format!(
                "a table has more than {SIZE_MAX} values or {TABLE_DEPTH_MAX} levels"
            ));
        }
        Ok(Value::Table(table.into()))
    }

    fn field(&mut self, value: &Value, key: &Value) -> Result<Value, String> {
        let table = match value {
            Value::Table(table) => table,
            Value::PickedList(picked) => return index(picked, key),
            _ => return Err("it indexes a value that is not a table".to_owned()),
        };
        match key {
            Value::Nil => Ok(Value::Nil),
            Value::Random(first, last) => index_at_random(&table.list, *first, *last),
            Value::Code(code) => {
                for (name, value) in &table.fields {
                    if self.location.equals(*code, name)? {
                        return Ok(value.clone());
                    }
                }
                Ok(Value::Nil)
            }
            _ => {
                let position = key.number::<usize>().ok().and_then(|at| at.checked_sub(1));
                let listed = position.and_then(|at| table.list.get(at));
                Ok(table.fields.get(key.text()?).or(listed).cloned().unwrap_or_default())
            }
        }
    }

    fn call(&mut self, function: &str, arguments: &[Value]) -> Result<Value, String> {
        if let Some(value) = self.location.call(function, arguments)? {
            return Ok(value);
        }
        let first = arguments.first().unwrap_or(&Value::Nil);
        match function {
            "string.upper" => Ok(Value::Text(first.text()?.to_ascii_uppercase().into())),
            "string.lower" => Ok(Value::Text(first.text()?.to_ascii_lowercase().into())),
            "math.random" => random(arguments),
            "view" => self.view(first),
            "include" => {
                self.included += 1;
                if self.included > INCLUDES_MAX {
                    return Err(format!("include() is called more than {INCLUDES_MAX} times"));
                }
                self.block((self.includes)(first.text()?)?).map(|_| Value::Nil)
            }
            _ => Ok(match pick(function, arguments)? {
                Value::PickedList(picked) if self.is_empty(&picked) => Value::Table(Rc::default()),
                value => value,
            }),
        }
    }

    fn is_empty(&self, picked: &Picked) -> bool {
        picked.backup == Some(Backup::Empty) && picked.items().all(|item| self.down.contains(item))
    }

    fn view(&self, views: &Value) -> Result<Value, String> {
        for view in views.list() {
            let [networks, answers] = view.list() else {
                return Err("view() needs pairs of networks and answers".to_owned());
            };
            if self.location.is_in_networks(networks)? {
                let picked = Picked::among(items(answers.list())?, Selector::Random(1));
                return Ok(Value::PickedOne(picked.into()));
            }
        }
        Ok(Value::Nil)
    }
}
