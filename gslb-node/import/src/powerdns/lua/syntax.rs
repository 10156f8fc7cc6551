//! Parses the subset of Lua that LUA records use: assignments, `if`, `return`, calls, tables and strings.

/// Maximum nesting depth of brackets and blocks.
pub(super) const DEPTH_MAX: usize = 32;

#[derive(Debug, PartialEq)]
pub(super) enum Expression {
    Nil,
    Flag(bool),
    /// A string or a number. Lua converts between the two implicitly.
    Text(String),
    Variable(String),
    /// A table constructor: values, each with an optional key.
    Table(Vec<(Option<Self>, Self)>),
    Field {
        table: Box<Self>,
        key: Box<Self>,
    },
    Call {
        function: String,
        arguments: Vec<Self>,
    },
    Not(Box<Self>),
    Length(Box<Self>),
    Equal(Box<Self>, Box<Self>),
    Less(Box<Self>, Box<Self>),
    Or(Vec<Self>),
    And(Vec<Self>),
    Joined(Vec<Self>),
}

#[derive(Debug, PartialEq)]
pub(super) enum Statement {
    Set(String, Expression),
    Local(String, Expression),
    Call(Expression),
    /// The conditions and blocks of an `if` statement. An `else` branch has the condition `true`.
    If(Vec<(Expression, Vec<Self>)>),
    Return(Expression),
}

#[derive(Clone, Debug, PartialEq)]
enum Token<'t> {
    Word(&'t str),
    Text(String),
}

/// Lua operators that are longer than one character.
const LONG_OPERATORS: [&str; 5] = ["==", "~=", "<=", ">=", ".."];
const COMPARISONS: [&str; 6] = ["==", "~=", "<", ">", "<=", ">="];
const BLOCK_TERMINATORS: [&str; 3] = ["end", "else", "elseif"];
const UNSUPPORTED: [&str; 7] = ["for", "while", "repeat", "function", "goto", "do", "break"];

pub(super) fn parse(script: &str) -> Result<Vec<Statement>, String> {
    let mut tokens = tokens(script)?;
    tokens.reverse();
    let mut parser = Parser { tokens, depth: 0 };
    let block = parser.block()?;
    if parser.tokens.is_empty() { Ok(block) } else { Err(parser.unexpected()) }
}

fn tokens(mut rest: &str) -> Result<Vec<Token<'_>>, String> {
    let mut tokens = Vec::new();
    loop {
        rest = rest.trim_start();
        let Some(first) = rest.chars().next() else { return Ok(tokens) };
        if let Some(comment) = rest.strip_prefix("--") {
            let end = if comment.starts_with("[[") { "]]" } else { "\n" };
            rest = comment.split_once(end).map_or("", |(_, after)| after);
        } else if first == '\'' || first == '"' {
            let (text, after) = quoted(rest, first)?;
            tokens.push(Token::Text(text));
            rest = after;
        } else {
            let is_number = first.is_ascii_digit();
            let is_part = |c: char| c.is_ascii_alphanumeric() || c == '_' || is_number && c == '.';
            let length = match rest.find(|c| !is_part(c)).unwrap_or(rest.len()) {
                0 => LONG_OPERATORS
                    .iter()
                    .find(|operator| rest.starts_with(**operator))
                    .map(|operator| operator.len()),
                length => Some(length),
            };
            let (word, after) = rest.split_at(length.unwrap_or(first.len_utf8()));
            tokens.push(if is_number { Token::Text(word.to_owned()) } else { Token::Word(word) });
            rest = after;
        }
    }
}

/// Parses the quoted string at the start of `rest`. Returns the string and the remaining input.
fn quoted(rest: &str, quote: char) -> Result<(String, &str), String> {
    let (mut text, mut chars) = (String::new(), rest.chars());
    chars.next();
    while let Some(c) = chars.next() {
        match c {
            '\\' => text.extend(chars.next().map(|c| if c == 'n' { '\n' } else { c })),
            c if c == quote => return Ok((text, chars.as_str())),
            c => text.push(c),
        }
    }
    Err(format!("a {quote} is never closed"))
}

struct Parser<'t> {
    /// Remaining tokens in reverse order, so that `pop` returns the next token.
    tokens: Vec<Token<'t>>,
    depth: usize,
}

impl<'t> Parser<'t> {
    fn is_at(&self, words: &[&str]) -> bool {
        matches!(self.tokens.last(), Some(Token::Word(word)) if words.contains(word))
    }

    fn eat(&mut self, word: &str) -> bool {
        self.is_at(&[word]) && self.tokens.pop().is_some()
    }

    fn expect_word(&mut self, word: &str) -> Result<(), String> {
        if self.eat(word) { Ok(()) } else { Err(self.unexpected()) }
    }

    fn unexpected(&self) -> String {
        match self.tokens.last() {
            Some(Token::Word(word)) => format!("unsupported or unexpected Lua token `{word}`"),
            Some(Token::Text(text)) => format!("unsupported or unexpected Lua syntax at {text:?}"),
            None => "the script ends too early".to_owned(),
        }
    }

    fn name(&mut self) -> Result<&'t str, String> {
        let is_name = |word: &str| {
            word.starts_with(|c: char| c.is_ascii_alphabetic() || c == '_')
                && !UNSUPPORTED.contains(&word)
        };
        match self.tokens.last() {
            Some(&Token::Word(word)) if is_name(word) => {
                self.tokens.pop();
                Ok(word)
            }
            _ => Err(self.unexpected()),
        }
    }

    fn nested<T>(
        &mut self,
        read: impl FnOnce(&mut Self) -> Result<T, String>,
    ) -> Result<T, String> {
        self.depth += 1;
        if self.depth > DEPTH_MAX {
            return Err(format!("the script is nested more than {DEPTH_MAX} deep"));
        }
        let result = read(self)?;
        self.depth -= 1;
        Ok(result)
    }

    fn block(&mut self) -> Result<Vec<Statement>, String> {
        let mut block = Vec::new();
        while !(self.tokens.is_empty() || self.is_at(&BLOCK_TERMINATORS)) {
            if !self.eat(";") {
                // As in Lua, no statement may follow `return`. The strings of a record are joined with spaces, so this
                // check also detects a word that was split across two strings.
                if matches!(block.last(), Some(Statement::Return(_))) {
                    return Err(self.unexpected());
                }
                block.push(self.nested(Self::statement)?);
            }
        }
        Ok(block)
    }

    fn statement(&mut self) -> Result<Statement, String> {
        if self.eat("return") {
            let is_bare =
                self.tokens.is_empty() || self.is_at(&BLOCK_TERMINATORS) || self.is_at(&[";"]);
            return Ok(Statement::Return(if is_bare { Expression::Nil } else { self.value()? }));
        }
        if self.eat("if") {
            let mut branches = Vec::new();
            while branches.is_empty() || self.eat("elseif") {
                let condition = self.value()?;
                self.expect_word("then")?;
                branches.push((condition, self.block()?));
            }
            if self.eat("else") {
                branches.push((Expression::Flag(true), self.block()?));
            }
            return self.expect_word("end").map(|()| Statement::If(branches));
        }
        let is_local = self.eat("local");
        let set = if is_local { Statement::Local } else { Statement::Set };
        match self.operand()? {
            Expression::Variable(name) if self.eat("=") => Ok(set(name, self.value()?)),
            Expression::Variable(name) if is_local => Ok(set(name, Expression::Nil)),
            call @ Expression::Call { .. } => Ok(Statement::Call(call)),
            _ => Err(self.unexpected()),
        }
    }

    fn value(&mut self) -> Result<Expression, String> {
        let and = |parser: &mut Self| parser.chain("and", Expression::And, Self::comparison);
        self.nested(|parser| parser.chain("or", Expression::Or, and))
    }

    fn chain(
        &mut self,
        operator: &str,
        joined: fn(Vec<Expression>) -> Expression,
        part: impl Fn(&mut Self) -> Result<Expression, String>,
    ) -> Result<Expression, String> {
        let first = part(self)?;
        if !self.is_at(&[operator]) {
            return Ok(first);
        }
        let mut parts = vec![first];
        while self.eat(operator) {
            parts.push(part(self)?);
        }
        Ok(joined(parts))
    }

    fn comparison(&mut self) -> Result<Expression, String> {
        let left = self.chain("..", Expression::Joined, Self::operand)?;
        let Some(operator) = COMPARISONS.into_iter().find(|operator| self.eat(operator)) else {
            return Ok(left);
        };
        let right = self.chain("..", Expression::Joined, Self::operand)?;
        let comparison = match operator {
            "==" | "~=" => Expression::Equal(left.into(), right.into()),
            "<" | ">=" => Expression::Less(left.into(), right.into()),
            _ => Expression::Less(right.into(), left.into()),
        };
        let is_negated = ["~=", ">=", "<="].contains(&operator);
        Ok(if is_negated { Expression::Not(comparison.into()) } else { comparison })
    }

    fn operand(&mut self) -> Result<Expression, String> {
        if let Some(Token::Text(text)) = self.tokens.pop_if(|token| matches!(token, Token::Text(_)))
        {
            return Ok(Expression::Text(text));
        }
        if self.eat("{") {
            return self.table();
        }
        if self.eat("#") {
            return Ok(Expression::Length(self.nested(Self::operand)?.into()));
        }
        let value = if self.eat("(") {
            let value = self.value()?;
            self.expect_word(")").map(|()| value)?
        } else {
            match self.name()? {
                "not" => return Ok(Expression::Not(self.nested(Self::operand)?.into())),
                "nil" => return Ok(Expression::Nil),
                word @ ("true" | "false") => return Ok(Expression::Flag(word == "true")),
                name => match self.arguments()? {
                    Some(arguments) => Expression::Call { function: name.to_owned(), arguments },
                    None => Expression::Variable(name.to_owned()),
                },
            }
        };
        self.fields_of(value)
    }

    fn fields_of(&mut self, table: Expression) -> Result<Expression, String> {
        if self.eat(":") {
            let function = format!("string.{}", self.name()?);
            let more = self.arguments()?.ok_or_else(|| self.unexpected())?;
            let arguments = [table].into_iter().chain(more).collect();
            return self
                .nested(|parser| parser.fields_of(Expression::Call { function, arguments }));
        }
        let key = if self.eat(".") {
            Expression::Text(self.name()?.to_owned())
        } else if self.eat("[") {
            let key = self.value()?;
            self.expect_word("]").map(|()| key)?
        } else {
            return Ok(table);
        };
        if let (Expression::Variable(table), Expression::Text(key)) = (&table, &key)
            && let Some(arguments) = self.arguments()?
        {
            return Ok(Expression::Call { function: format!("{table}.{key}"), arguments });
        }
        let field = Expression::Field { table: table.into(), key: key.into() };
        self.nested(|parser| parser.fields_of(field))
    }

    /// Parses the arguments of a call, or returns `None` if no call follows. A single table or string argument needs no
    /// parentheses.
    fn arguments(&mut self) -> Result<Option<Vec<Expression>>, String> {
        if self.is_at(&["{"]) || matches!(self.tokens.last(), Some(Token::Text(_))) {
            return Ok(Some(vec![self.operand()?]));
        }
        if !self.eat("(") {
            return Ok(None);
        }
        let mut arguments = Vec::new();
        while !self.eat(")") {
            if !arguments.is_empty() {
                self.expect_word(",")?;
            }
            arguments.push(self.value()?);
        }
        Ok(Some(arguments))
    }

    fn table(&mut self) -> Result<Expression, String> {
        let mut entries = Vec::new();
        while !self.eat("}") {
            let key = if self.eat("[") {
                let key = self.value()?;
                self.expect_word("]").map(|()| Some(key))?
            } else if matches!(self.tokens.as_slice(), [.., Token::Word("="), Token::Word(_)]) {
                Some(Expression::Text(self.name()?.to_owned()))
            } else {
                None
            };
            if key.is_some() {
                self.expect_word("=")?;
            }
            entries.push((key, self.value()?));
            if !(self.eat(",") || self.eat(";") || self.is_at(&["}"])) {
                return Err(self.unexpected());
            }
        }
        Ok(Expression::Table(entries))
    }
}
