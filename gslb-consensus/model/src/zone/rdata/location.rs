//! RDATA of LOC records, which hold a geographic position (RFC 1876).

use super::kind::{FieldError, FormatError, Input, Kind, invalid, take_array};
use crate::zone::read::Word;
use std::fmt::Write as _;

/// The RDATA of a LOC record, such as `52 22 23.000 N 4 53 32.000 E -2.00m 0.00m 10000.00m 10.00m`. Only degrees,
/// directions and altitude are required.
pub(super) const LOCATION: Kind = Kind { read, write };

/// The encoded value of the equator and the prime meridian. Angles are in thousandths of an arc second.
const CENTRE: u32 = 1 << 31;
/// The offset that is added to an altitude for encoding, in cm.
const BASE_CM: i64 = 10_000_000;
/// The defaults for the size (1 m), the horizontal precision (10 km) and the vertical precision (10 m).
const DEFAULT_SIZES: [u8; 3] = [0x12, 0x16, 0x13];

fn read(input: &mut Input<'_, '_>, out: &mut Vec<u8>) -> Result<(), FieldError> {
    let latitude = angle(input, 90, *b"NS")?;
    let longitude = angle(input, 180, *b"EW")?;
    let word = input.word()?;
    let altitude = centimetres(word.raw).map(|cm| cm + BASE_CM);
    let altitude = altitude.and_then(|cm| u32::try_from(cm).ok());
    let altitude = altitude.ok_or_else(|| invalid(word, "is not an altitude such as -2.00m"))?;
    let mut sizes = DEFAULT_SIZES;
    for size in &mut sizes {
        let Some(word) = input.words.first() else { break };
        let cm = centimetres(word.raw).and_then(|cm| u64::try_from(cm).ok());
        *size = cm
            .and_then(encode_size)
            .ok_or_else(|| invalid(word, "is not a size such as 10000m"))?;
        input.word()?;
    }
    out.push(0);
    out.extend(sizes);
    out.extend([latitude, longitude, altitude].into_iter().flat_map(u32::to_be_bytes));
    Ok(())
}

/// Parses an angle given as degrees, optional minutes and seconds, and a direction.
fn angle(input: &mut Input<'_, '_>, max: u64, [up, down]: [u8; 2]) -> Result<u32, FieldError> {
    let first = input.word()?;
    let angle_error = |word: &Word<'_>| {
        let (up, down) = (char::from(up), char::from(down));
        invalid(word, &format!("is not part of an angle such as 52 22 23.000 {up} or {down}"))
    };
    let whole = |word: &Word<'_>, max| {
        thousandths(word.raw).filter(|v| v % 1000 == 0 && v / 1000 <= max).map(|v| v / 1000)
    };
    let mut angle = whole(first, max).ok_or_else(|| angle_error(first))? * 3_600_000;
    let mut word = input.word()?;
    for unit in [60_000, 1_000] {
        if word.raw.first().is_some_and(u8::is_ascii_alphabetic) {
            break;
        }
        let value = thousandths(word.raw).filter(|value| *value < 60_000);
        let value = value.filter(|value| unit == 1_000 || value % 1_000 == 0);
        angle += value.ok_or_else(|| angle_error(word))? * unit / 1_000;
        word = input.word()?;
    }
    let angle = u32::try_from(angle).ok().filter(|a| u64::from(*a) <= max * 3_600_000);
    let angle = angle.ok_or_else(|| angle_error(first))?;
    match word.raw {
        [mark] if mark.eq_ignore_ascii_case(&up) => Ok(CENTRE + angle),
        [mark] if mark.eq_ignore_ascii_case(&down) => Ok(CENTRE - angle),
        _ => Err(angle_error(word)),
    }
}

/// Parses a number with at most three decimals, and returns it multiplied by 1,000.
fn thousandths(raw: &[u8]) -> Option<u64> {
    decimals(raw, 3)
}

/// Parses metres with at most two decimals, and returns centimetres.
fn centimetres(raw: &[u8]) -> Option<i64> {
    let raw = raw.strip_suffix(b"m").or_else(|| raw.strip_suffix(b"M")).unwrap_or(raw);
    let (sign, digits) = raw.strip_prefix(b"-").map_or((1, raw), |digits| (-1, digits));
    Some(sign * i64::try_from(decimals(digits, 2)?).ok()?)
}

/// Parses a decimal number as a fixed-point integer with `places` decimals.
fn decimals(raw: &[u8], places: usize) -> Option<u64> {
    let point = raw.iter().position(|byte| *byte == b'.').unwrap_or(raw.len());
    let (whole, part) = raw.split_at_checked(point)?;
    let part = part.get(1..).unwrap_or_default();
    if whole.is_empty() || whole.len() > 10 || part.len() > places {
        return None;
    }
    let filled = part.iter().copied().chain(std::iter::repeat_n(b'0', places - part.len()));
    let digits = whole.iter().copied().chain(filled);
    let digit = |byte: u8| byte.is_ascii_digit().then(|| u64::from(byte - b'0'));
    digits.into_iter().try_fold(0, |value, byte| Some(value * 10 + digit(byte)?))
}

/// Encodes centimetres as one digit and a power of ten, rounding down (RFC 1876 2).
fn encode_size(mut cm: u64) -> Option<u8> {
    let mut power = 0;
    while cm > 9 {
        (cm, power) = (cm / 10, power + 1);
    }
    (power <= 9).then_some((cm as u8) << 4 | power)
}

fn write(rdata: &mut &[u8], text: &mut String) -> Result<(), FormatError> {
    let [version] = take_array(rdata)?;
    let sizes = take_array::<3>(rdata)?;
    let mut number = || take_array(rdata).map(u32::from_be_bytes);
    let (latitude, longitude, altitude) = (number()?, number()?, number()?);
    let is_canonical =
        |size: &u8| size >> 4 <= 9 && size & 15 <= 9 && (size >> 4 > 0 || *size == 0);
    if version != 0 || !sizes.iter().all(is_canonical) {
        return Err(FormatError::Unrepresentable);
    }
    for (angle, max, [up, down]) in [(latitude, 90, ['N', 'S']), (longitude, 180, ['E', 'W'])] {
        let (size, mark) = (angle.abs_diff(CENTRE), if angle < CENTRE { down } else { up });
        if size > max * 3_600_000 {
            return Err(FormatError::Unrepresentable);
        }
        let (degrees, rest) = (size / 3_600_000, size % 3_600_000);
        let (minutes, rest) = (rest / 60_000, rest % 60_000);
        let (seconds, part) = (rest / 1_000, rest % 1_000);
        let _ = write!(text, "{degrees} {minutes} {seconds}.{part:03} {mark} ");
    }
    let altitude = i64::from(altitude) - BASE_CM;
    let sign = if altitude < 0 { "-" } else { "" };
    let _ = write!(text, "{sign}{}.{:02}m", altitude.abs() / 100, altitude.abs() % 100);
    for size in sizes {
        let cm = u64::from(size >> 4) * 10_u64.pow(u32::from(size & 15));
        let _ = write!(text, " {}.{:02}m", cm / 100, cm % 100);
    }
    Ok(())
}
