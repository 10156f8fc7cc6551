//! Checks the regexp field of NAPTR records (RFC 3402 3.2). BIND rejects a whole zone transfer if one record has an
//! invalid expression.

use crate::dns::record::rtype;

/// Maximum count in a bound such as `{2,5}`: `RE_DUP_MAX` of POSIX.
const REPEATS_MAX: u32 = 255;
const CLASSES: [&str; 12] = [
    "alnum", "alpha", "blank", "cntrl", "digit", "graph", "lower", "print", "punct", "space",
    "upper", "xdigit",
];

/// Returns an error message if the record is a NAPTR record with an invalid regexp field.
pub(crate) fn regexp_error(record_type: u16, rdata: &[u8]) -> Option<String> {
    if record_type != rtype::NAPTR {
        return None;
    }
    // The regexp is the third string after the order and the preference.
    let (mut field, mut rest) = (&[][..], rdata.get(4..)?);
    for _ in 0..3 {
        let (length, after) = rest.split_first()?;
        (field, rest) = after.split_at_checked(usize::from(*length))?;
    }
    let reason = check_substitution(field).err()?;
    let field = field.escape_ascii();
    Some(format!(
        "invalid NAPTR regexp \"{field}\": {reason}. BIND secondaries would reject the zone. Write it as \
         \"!expression!replacement!\" with each backslash doubled, or as \"\" (RFC 3402 3.2)"
    ))
}

fn check_substitution(field: &[u8]) -> Result<(), &'static str> {
    let Some((delimiter, rest)) = field.split_first() else { return Ok(()) };
    if field.contains(&0) {
        return Err("it contains a zero byte");
    }
    if delimiter.is_ascii_digit() || b"\\i".contains(delimiter) {
        return Err("its first character is the delimiter, which cannot be a digit, \\ or i");
    }
    let mut is_escaped = false;
    let parts = rest.split(|byte| {
        let is_delimiter = !is_escaped && byte == delimiter;
        is_escaped = !is_escaped && *byte == b'\\';
        is_delimiter
    });
    let parts: Vec<&[u8]> = parts.collect();
    let [expression, replacement, flags] = parts.as_slice() else {
        return Err("its first character is the delimiter, which must occur exactly three times");
    };
    if flags.iter().any(|flag| *flag != b'i') {
        return Err("only the flag i can follow the last delimiter");
    }
    let groups = count_groups(expression)?;
    let mut bytes = replacement.iter();
    while bytes.any(|byte| *byte == b'\\') {
        let number = bytes.next().and_then(|byte| char::from(*byte).to_digit(10));
        if number.is_some_and(|number| !(1..=groups).contains(&number)) {
            return Err("the replacement refers to a group that the expression does not have");
        }
    }
    Ok(())
}

/// The last element that was read from an expression.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Last {
    /// The start of the expression, or a `|`.
    Start,
    GroupStart,
    Atom,
    /// An anchor or a repetition, which cannot be repeated.
    Unrepeatable,
}

/// Checks a POSIX extended regular expression, and returns the number of its groups.
fn count_groups(expression: &[u8]) -> Result<u32, &'static str> {
    const EMPTY: &str = "the expression or one of its alternatives is empty";
    let (mut rest, mut last, mut groups, mut open) = (expression, Last::Start, 0, 0_u32);
    while let Some((byte, after)) = rest.split_first() {
        rest = after;
        let is_bound = *byte == b'{' && rest.first().is_some_and(u8::is_ascii_digit);
        last = match *byte {
            _ if is_bound || b"*+?".contains(byte) => {
                if last != Last::Atom {
                    return Err("a repetition such as * follows nothing that can be repeated");
                }
                rest = if is_bound { skip_bound(rest)? } else { rest };
                Last::Unrepeatable
            }
            b'^' | b'$' => Last::Unrepeatable,
            b'|' if matches!(last, Last::Start | Last::GroupStart) => return Err(EMPTY),
            b'|' => Last::Start,
            b'(' => {
                (groups, open) = (groups + 1, open + 1);
                Last::GroupStart
            }
            b')' if open > 0 && last == Last::Start => return Err(EMPTY),
            b')' => {
                open = open.saturating_sub(1);
                Last::Atom
            }
            b'[' => {
                rest = skip_brackets(rest)?;
                Last::Atom
            }
            b'\\' => {
                let (escaped, after) = rest.split_first().ok_or("it ends with a backslash")?;
                if char::from(*escaped).to_digit(10).is_some_and(|number| number > groups) {
                    return Err("the expression refers to a group that it does not have");
                }
                rest = after;
                Last::Atom
            }
            _ => Last::Atom,
        };
    }
    match (open, last) {
        (0, Last::Start) => Err(EMPTY),
        (0, _) => Ok(groups),
        _ => Err("a ( is not closed"),
    }
}

/// Checks a bound that starts after its `{`, and returns the text after the bound.
fn skip_bound(text: &[u8]) -> Result<&[u8], &'static str> {
    const INVALID: &str = "a bound must be {n}, {n,} or {n,m}, with n <= m <= 255";
    let (bound, rest) = split_once(text, b"}").ok_or(INVALID)?;
    let number = |digits: &[u8]| {
        let text = str::from_utf8(digits).ok().filter(|_| digits.iter().all(u8::is_ascii_digit))?;
        text.parse::<u32>().ok().filter(|number| *number <= REPEATS_MAX)
    };
    let (low, high) = split_once(bound, b",").unwrap_or((bound, &[]));
    let high = if high.is_empty() { Some(REPEATS_MAX) } else { number(high) };
    number(low).zip(high).filter(|(low, high)| low <= high).map(|_| rest).ok_or(INVALID)
}

/// Checks a bracket expression that starts after its `[`, and returns the text after the bracket expression.
fn skip_brackets(text: &[u8]) -> Result<&[u8], &'static str> {
    const UNCLOSED: &str = "a [ is not closed";
    let (mut rest, mut is_first) = (text.strip_prefix(b"^").unwrap_or(text), true);
    loop {
        rest = match rest {
            [] => return Err(UNCLOSED),
            [b']', after @ ..] if !is_first => return Ok(after),
            [b'[', kind @ (b':' | b'.' | b'='), inner @ ..] => {
                let (name, after) = split_once(inner, &[*kind, b']']).ok_or(UNCLOSED)?;
                let is_class = CLASSES.iter().any(|class| class.as_bytes() == name);
                if name.is_empty() || (*kind == b':' && !is_class) {
                    return Err("it has an unknown character class");
                }
                after
            }
            [low, b'-', high, after @ ..] if !b"[]".contains(high) => match after {
                _ if low > high => return Err("a range such as 9-0 is reversed"),
                [b'-', next, ..] if *next != b']' => return Err("two ranges share an end"),
                _ => after,
            },
            [_, after @ ..] => after,
        };
        is_first = false;
    }
}

fn split_once<'t>(text: &'t [u8], separator: &[u8]) -> Option<(&'t [u8], &'t [u8])> {
    let at = text.windows(separator.len()).position(|window| window == separator)?;
    Some((text.get(..at)?, text.get(at + separator.len()..)?))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::document::{ToleratedErrors, read_new};

    /// `named-checkzone` accepts these expressions.
    const VALID: [&str; 12] = [
        "",
        "!^.*$!sip:info@example.com!",
        r"!^\+49(.*)$!sip:\1@example.com!i",
        r"/^urn:([^:]+):(a|b)$/\2\/\1/",
        r"!a\!b!\\1!",
        "!^[[:digit:]]{2,255}$!!",
        "![]a-]{3,}!x!",
        "![^]0-9]!x!",
        "!a{b!x!",
        "!a)!x!",
        "!()!x!",
        r"!(a)\1!x!",
    ];

    /// `named-checkzone` rejects these expressions. Each is listed with a part of the reason.
    const INVALID: [(&str, &str); 20] = [
        ("sip:info@example.com", "three times"),
        ("!^.*$!x", "three times"),
        ("!a!b!c!", "three times"),
        ("1a1b1", "cannot be a digit"),
        ("!a!b!g", "only the flag i"),
        (r"!^.*$!\1!", "replacement refers"),
        (r"!(a)!\0!", "replacement refers"),
        (r"!a\1!x!", "expression refers"),
        ("!!x!", "is empty"),
        ("!(a|)!x!", "is empty"),
        ("!|a!x!", "is empty"),
        ("!^+49(.*)$!x!", "repetition"),
        ("!a.*?!x!", "repetition"),
        ("!(?:a)!x!", "repetition"),
        ("!(a!x!", "( is not closed"),
        ("![a!x!", "[ is not closed"),
        ("![9-0]!x!", "reversed"),
        ("![[:number:]]!x!", "character class"),
        ("!a{256}!x!", "a bound"),
        ("!a{3,2}!x!", "a bound"),
    ];

    #[test]
    fn expressions_are_judged_as_bind_judges_them() {
        for text in VALID {
            assert_eq!(check_substitution(text.as_bytes()), Ok(()), "{text}");
        }
        for (text, reason) in INVALID {
            let result = check_substitution(text.as_bytes());
            assert!(result.is_err_and(|found| found.contains(reason)), "{text}: {result:?}");
        }
    }

    #[test]
    fn invalid_regexp_is_an_error_unless_it_is_already_stored() {
        let read = |regexp: &str| {
            let records =
                "@ 60 SOA ns1 h 1 2 3 4 5\n@ 60 NS ns1.example.net.\nsip 60 NAPTR 1 1 u E2U+sip";
            let text =
                format!("[[zones]]\nname = 'a.example'\nrecords = '''{records} {regexp} .'''");
            read_new(&text, None, &|_| Err(String::new())).unwrap()
        };
        let (valid, invalid) = (read("!^.*$!sip:a@b!"), read("!^.*$!sip:a@b"));
        assert!(valid.strict_errors.is_empty());
        let [error] = invalid.strict_errors.as_slice() else { panic!("{invalid:?}") };
        assert!(error.to_string().contains("invalid NAPTR regexp"), "{error}");
        assert!(!ToleratedErrors::from_config(&valid.config).contains(error));
        assert!(ToleratedErrors::from_config(&invalid.config).contains(error));
        assert!(!ToleratedErrors::from_config(&read("!other").config).contains(error));
    }
}
