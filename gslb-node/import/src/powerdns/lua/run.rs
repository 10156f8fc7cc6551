//! Runs a Lua script for one client. A Lua function that would run health checks or pick at random returns all of its
//! candidates instead of choosing one.

use super::functions::{items, pick};
use super::syntax::{Expression, Statement};
use super::value::{Attribute, Picked, Selector, Table, Value};
use crate::clients::Clients;
use crate::powerdns::branches::Client;
use geo::{Country, Selector as Places};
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
    client: &'r Client,
    includes: Includes<'r>,
    included: usize,
    variables: HashMap<String, Value>,
    /// Whether the script tested a subdivision while the client's country was unknown.
    pub(super) has_guessed_country: bool,
}

impl<'r> Run<'r> {
    pub(super) fn new(client: &'r Client, includes: Includes<'r>) -> Self {
        let variables = HashMap::new();
        Self { client, includes, included: 0, variables, has_guessed_country: false }
    }

    pub(super) fn answer(&mut self, script: &[Statement]) -> Result<Picked, String> {
        Ok(match self.block(script)?.unwrap_or_default() {
            Value::Nil => Picked::default(),
            Value::Picked(picked) => Rc::unwrap_or_clone(picked),
            values => Picked { sets: vec![items(&values)?], ..Picked::default() },
        })
    }

    /// Executes a block of statements. Returns the value of its `return` statement, or `None` if no `return` is
    /// reached.
    fn block(&mut self, block: &[Statement]) -> Result<Option<Value>, String> {
        for statement in block {
            match statement {
                Statement::Set(name, value) => {
                    let value = self.value(value)?;
                    self.variables.insert(name.clone(), value);
                }
                Statement::Call(call) => drop(self.value(call)?),
                Statement::Return(value) => return self.value(value).map(Some),
                Statement::If(branches) => {
                    for (condition, block) in branches {
                        if self.value(condition)?.is_true() {
                            match self.block(block)? {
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
            Expression::Field { table, key } => {
                let (table, key) = (self.value(table)?, self.value(key)?);
                self.field(&table, &key)?
            }
            Expression::Call { function, arguments } => {
                let arguments = self.values(arguments)?;
                self.call(function, &arguments)?
            }
            Expression::Not(value) => Value::Flag(!self.value(value)?.is_true()),
            Expression::Equal(left, right) => match (self.value(left)?, self.value(right)?) {
                (Value::Code(attribute), other) | (other, Value::Code(attribute)) => {
                    Value::Flag(self.matches(attribute, other.text()?)?)
                }
                (left, right) => Value::Flag(left == right),
            },
            Expression::Or(parts) | Expression::And(parts) => {
                let mut value = Value::Nil;
                for part in parts {
                    value = self.value(part)?;
                    if value.is_true() == matches!(expression, Expression::Or(_)) {
                        break;
                    }
                }
                value
            }
            Expression::Joined(parts) => {
                let mut text = String::new();
                for part in parts {
                    text += self.value(part)?.text()?;
                    if text.len() > SIZE_MAX {
                        return Err(format!("a string has more than {SIZE_MAX} bytes"));
                    }
                }
                Value::Text(text.into())
            }
        })
    }

    fn values(&mut self, all: &[Expression]) -> Result<Vec<Value>, String> {
        all.iter().map(|one| self.value(one)).collect()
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

    fn field(&mut self, table: &Value, key: &Value) -> Result<Value, String> {
        if !matches!(table, Value::Table(_)) {
            return Err("it indexes a value that is not a table".to_owned());
        }
        for (name, value) in table.fields() {
            let is_match = match key {
                Value::Code(attribute) => self.matches(*attribute, name)?,
                key => key.text()? == name,
            };
            if is_match {
                return Ok(value.clone());
            }
        }
        let position = key.number::<usize>().ok().and_then(|at| at.checked_sub(1));
        Ok(position.and_then(|at| table.list().get(at)).cloned().unwrap_or_default())
    }

    fn call(&mut self, function: &str, arguments: &[Value]) -> Result<Value, String> {
        let first = arguments.first().unwrap_or(&Value::Nil);
        let mut test = |attribute| self.matches_any(attribute, first).map(Value::Flag);
        match function {
            "continent" => test(Attribute::Continent),
            "country" => test(Attribute::Country),
            "region" => test(Attribute::Region),
            "asnum" => test(Attribute::Asn),
            "netmask" => test(Attribute::Netmask),
            "continentCode" => Ok(Value::Code(Attribute::Continent)),
            "countryCode" => Ok(Value::Code(Attribute::Country)),
            "regionCode" => Ok(Value::Code(Attribute::Region)),
            // Location codes are compared case-insensitively, so a case conversion has no effect.
            "string.upper" | "string.lower" if matches!(first, Value::Code(_)) => Ok(first.clone()),
            "view" => self.view(first),
            "include" => {
                self.included += 1;
                if self.included > INCLUDES_MAX {
                    return Err(format!("include() is called more than {INCLUDES_MAX} times"));
                }
                self.block((self.includes)(first.text()?)?).map(|_| Value::Nil)
            }
            _ => Ok(Value::Picked(pick(function, arguments)?.into())),
        }
    }

    fn view(&mut self, views: &Value) -> Result<Value, String> {
        for view in views.list() {
            let [networks, answers] = view.list() else {
                return Err("view() needs pairs of networks and answers".to_owned());
            };
            if self.matches_any(Attribute::Netmask, networks)? {
                let (sets, selector) = (vec![items(answers)?], Selector::Random(1));
                return Ok(Value::Picked(Picked { sets, selector, check: None }.into()));
            }
        }
        Ok(Value::Nil)
    }

    fn matches_any(&mut self, attribute: Attribute, values: &Value) -> Result<bool, String> {
        let mut is_match = false;
        for value in values.list() {
            is_match |= self.matches(attribute, value.text()?)?;
        }
        Ok(is_match)
    }

    /// Returns whether the client's `attribute` matches `text`. As in PowerDNS, an unknown code matches no client.
    fn matches(&mut self, attribute: Attribute, text: &str) -> Result<bool, String> {
        let selector = match attribute {
            Attribute::Netmask => return Ok(self.client.is_among(Clients::network(text)?)),
            Attribute::Asn => {
                return Ok(text.parse().is_ok_and(|asn| self.client.is_among(Clients::Asn(asn))));
            }
            Attribute::Continent => text.parse().ok().map(Places::Continent),
            Attribute::Country => {
                text.parse().ok().filter(|code: &Country| code.is_assigned()).map(Places::Country)
            }
            Attribute::Region => {
                self.has_guessed_country |= self.client.place.country.is_none();
                let country = self.client.place.country.or_else(|| Country::named("US"));
                country
                    .zip(text.parse().ok())
                    .map(|(code, subdivision)| Places::Subdivision(code, subdivision))
            }
        };
        Ok(selector.is_some_and(|location| self.client.is_among(Clients::Location(location))))
    }
}
