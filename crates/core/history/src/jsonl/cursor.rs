//! A position in one line of JSON, and the few steps that reading an event needs.

use crate::read_error::{Fault, excerpt, position};
use std::borrow::Cow;

/// A position in one line of JSON. All methods advance it past what they read.
pub(super) struct Cursor<'a> {
    text: &'a str,
    bytes: &'a [u8],
    pub(super) at: usize,
}

impl<'a> Cursor<'a> {
    pub(super) fn new(text: &'a str) -> Self {
        Cursor { text, bytes: text.as_bytes(), at: 0 }
    }

    /// The text between two positions.
    #[inline]
    pub(super) fn slice(&self, from: usize, to: usize) -> &'a str {
        self.text.get(from..to).unwrap_or_default()
    }

    /// The next byte that is not white space, not consumed; 0 at the end.
    #[inline]
    pub(super) fn peek(&mut self) -> u8 {
        loop {
            match self.bytes.get(self.at) {
                Some(b' ' | b'\t' | b'\r' | b'\n') => self.at += 1,
                Some(b) => return *b,
                None => return 0,
            }
        }
    }

    /// Consumes this byte if it is next.
    #[inline]
    pub(super) fn eat(&mut self, byte: u8) -> bool {
        let found = self.peek() == byte && self.at < self.bytes.len();
        self.at += usize::from(found);
        found
    }

    /// Consumes this byte or fails.
    #[inline]
    pub(super) fn expect(&mut self, byte: u8) -> Result<(), Fault> {
        if self.eat(byte) { Ok(()) } else { Err(self.lacking("", byte)) }
    }

    #[cold]
    fn lacking(&mut self, others: &str, byte: u8) -> Fault {
        self.unexpected(&format!("{others}{:?}", char::from(byte)))
    }

    /// Consumes exactly these bytes if they are next.
    #[inline(always)]
    pub(super) fn literal<const N: usize>(&mut self, bytes: &[u8; N]) -> Option<()> {
        (self.bytes.get(self.at..)?.first_chunk()? == bytes).then(|| self.at += N)
    }

    /// Consumes a number without a sign that is next, unless it has over 18 digits or a needless zero. The caller checks what follows.
    #[inline(always)]
    pub(super) fn digits(&mut self) -> Option<i64> {
        let rest = self.bytes.get(self.at..)?;
        let (mut number, mut len) = rest.first_chunk().map_or((0, 0), |eight| first_digits(*eight));
        if len % 8 == 0 {
            while let Some(digit @ b'0'..=b'9') = rest.get(len) {
                number = number.wrapping_mul(10).wrapping_add(u64::from(digit - b'0'));
                len += 1;
            }
        }
        self.at += len;
        (len == 1 || ((2..=18).contains(&len) && rest[0] != b'0')).then_some(number.cast_signed())
    }

    /// Takes these steps, which expect the layout of Perjury's own writer, or else consumes nothing.
    #[inline(always)]
    pub(super) fn attempt<T>(&mut self, steps: impl FnOnce(&mut Self) -> Option<T>) -> Option<T> {
        let mut ahead = Cursor { ..*self };
        let read = steps(&mut ahead)?;
        self.at = ahead.at;
        Some(read)
    }

    /// The error for unexpected input here.
    #[cold]
    pub(super) fn unexpected(&mut self, wanted: &str) -> Fault {
        self.peek();
        match self.slice(self.at, self.text.len()).chars().next() {
            None => Fault::json(self.at, format!("the line ends where {wanted} is expected")),
            Some(c) => Fault::json(self.at, format!("found {c:?} where {wanted} is expected")),
        }
    }

    /// Consumes a comma or this closing byte; whether it was the comma.
    #[inline]
    pub(super) fn more(&mut self, close: u8) -> Result<bool, Fault> {
        match self.peek() {
            b',' => {
                self.at += 1;
                Ok(true)
            }
            b if b == close && self.at < self.bytes.len() => {
                self.at += 1;
                Ok(false)
            }
            _ => Err(self.lacking("\",\" or ", close)),
        }
    }

    /// Consumes `null` if it is next.
    pub(super) fn eat_null(&mut self) -> bool {
        self.peek();
        let found = self.bytes[self.at..].starts_with(b"null");
        self.at += if found { 4 } else { 0 };
        found
    }

    /// The position of the first quote, backslash or control character from this one on, or else the end.
    #[inline(always)]
    fn plain_until(&self, mut at: usize) -> usize {
        while let Some(eight) = self.bytes.get(at..).and_then(<[u8]>::first_chunk) {
            match first_plain(*eight) {
                8 => at += 8,
                len => return at + len,
            }
        }
        while self.bytes.get(at).is_some_and(|b| !matches!(b, b'"' | b'\\' | 0..0x20)) {
            at += 1;
        }
        at
    }

    /// Consumes a string without escapes if that is next.
    #[inline(always)]
    pub(super) fn plain_string(&mut self) -> Option<&'a str> {
        (self.bytes.get(self.at) == Some(&b'"')).then_some(())?;
        let (start, end) = (self.at + 1, self.plain_until(self.at + 1));
        (self.bytes.get(end) == Some(&b'"')).then(|| self.at = end + 1)?;
        Some(self.slice(start, end))
    }

    /// A string; borrowed unless it has escapes.
    #[inline(always)]
    pub(super) fn string(&mut self) -> Result<Cow<'a, str>, Fault> {
        self.peek();
        self.plain_string().map_or_else(|| self.other_string().map(Cow::Owned), |it| Ok(it.into()))
    }

    fn other_string(&mut self) -> Result<String, Fault> {
        if self.peek() != b'"' {
            return Err(self.unexpected("a string"));
        }
        let (start, end) = (self.at, self.plain_until(self.at + 1));
        match self.bytes.get(end) {
            Some(b'\\') => {
                self.skip_string().and_then(|()| decode(self.slice(start, self.at), start))
            }
            Some(_) => Err(Fault::json(end, "a string contains a control character")),
            None => Err(Fault::json(end, "the line ends inside a string")),
        }
    }

    /// An integer of at most 64 bits written without fraction and exponent; `None`, and nothing consumed, when the
    /// cursor is at another kind of value.
    #[inline]
    pub(super) fn integer(&mut self) -> Option<i64> {
        self.peek();
        let negative = self.bytes.get(self.at) == Some(&b'-');
        let start = self.at + usize::from(negative);
        let mut end = start;
        let mut n: i64 = 0;
        while let Some(d @ b'0'..=b'9') = self.bytes.get(end) {
            let digit = i64::from(d - b'0');
            // Downwards for negative numbers, so that the least one is reached as well.
            let signed = if negative { -digit } else { digit };
            n = n.checked_mul(10)?.checked_add(signed)?;
            end += 1;
        }
        let leading_zero = self.bytes.get(start) == Some(&b'0') && (end > start + 1 || negative);
        if end == start || leading_zero || matches!(self.bytes.get(end), Some(b'.' | b'e' | b'E')) {
            return None;
        }
        self.at = end;
        Some(n)
    }

    /// Skips one value by its brackets and quotes and returns its extent. What is inside is not validated.
    pub(super) fn skip(&mut self) -> Result<(usize, usize), Fault> {
        self.peek();
        let start = self.at;
        let mut depth = 0usize;
        loop {
            match self.bytes.get(self.at) {
                None if self.at == start => return Err(self.unexpected("a value")),
                None if depth > 0 => {
                    return Err(Fault::json(self.at, "the line ends inside a value"));
                }
                None => break,
                Some(b'"') => self.skip_string()?,
                Some(b'[' | b'{') => {
                    depth += 1;
                    self.at += 1;
                }
                Some(b']' | b'}') if depth > 0 => {
                    depth -= 1;
                    self.at += 1;
                }
                Some(b']' | b'}' | b',' | b':') if depth == 0 => break,
                Some(b' ' | b'\t' | b'\r' | b'\n') if depth == 0 => break,
                Some(_) => {
                    self.at += 1;
                    if depth == 0 {
                        continue;
                    }
                }
            }
            if depth == 0 {
                break;
            }
        }
        if self.at == start { Err(self.unexpected("a value")) } else { Ok((start, self.at)) }
    }

    fn skip_string(&mut self) -> Result<(), Fault> {
        if self.plain_string().is_some() {
            return Ok(());
        }
        let mut at = self.at + 1;
        while let Some(n) = self.bytes.get(at..).and_then(|b| memchr::memchr2(b'"', b'\\', b)) {
            if self.bytes[at + n] == b'"' {
                self.at = at + n + 1;
                return Ok(());
            }
            at += n + 2;
        }
        self.at = self.bytes.len();
        Err(Fault::json(self.at, "the line ends inside a string"))
    }

    /// The error for a value of the wrong kind that begins here.
    pub(super) fn not(&mut self, wanted: &str) -> Fault {
        match self.skip() {
            Ok((from, to)) => {
                Fault::field(from, format!("{wanted}, not {}", excerpt(self.slice(from, to))))
            }
            Err(fault) => fault,
        }
    }
}

/// A one in each of eight bytes.
const EACH: u64 = 0x0101_0101_0101_0101;

/// How many of eight bytes come before the first quote, backslash or control character.
#[inline(always)]
fn first_plain(bytes: [u8; 8]) -> usize {
    // A byte below the bound gets its upper bit. A borrow spoils only the bytes after it.
    let below = |word: u64, bound: u64| word.wrapping_sub(EACH * bound) & !word & (EACH * 0x80);
    let word = u64::from_le_bytes(bytes);
    let ends = below(word ^ (EACH * 0x22), 1) | below(word ^ (EACH * 0x5c), 1) | below(word, 0x20);
    ends.trailing_zeros() as usize / 8
}

/// The number with which eight bytes begin, and how many digits it has. All are handled at once: a loop would mispredict where it ends.
#[inline(always)]
fn first_digits(bytes: [u8; 8]) -> (u64, usize) {
    let digits = u64::from_le_bytes(bytes) ^ (EACH * 0x30);
    // A byte above 9 gets its upper bit. A carry spoils only the bytes after it.
    let len = ((digits.wrapping_add(EACH * 0x76) | digits) & (EACH * 0x80)).trailing_zeros() / 8;
    let digits = digits.unbounded_shl(64 - 8 * len);
    let pairs = (digits.wrapping_mul(10 << 8 | 1) >> 8) & 0x00ff_00ff_00ff_00ff;
    let fours = (pairs.wrapping_mul(100 << 16 | 1) >> 16) & 0x0000_ffff_0000_ffff;
    (fours.wrapping_mul(10_000 << 32 | 1) >> 32, len as usize)
}

/// Parses a whole JSON text that begins at `start` of its line.
///
/// # Errors
/// The fault at its place in the line.
pub(super) fn decode<T: serde::de::DeserializeOwned>(text: &str, start: usize) -> Result<T, Fault> {
    serde_json::from_str(text).map_err(|e| {
        let at = start + position(text, &e);
        let message = e.to_string();
        let message = message.split(" at line ").next().unwrap_or_default().to_owned();
        if e.is_data() { Fault::field(at, message) } else { Fault::json(at, message) }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn strings_are_read_as_json_has_them() {
        for odd in ["", "é", "\\\"", "\\\\", "\\u00e9", "\t", "\u{7f}", "\"", "\\"] {
            for (before, after) in (0..18).flat_map(|before| [0, 1, 9].map(|after| (before, after)))
            {
                let text = format!("\"{}{odd}{}\"", "#".repeat(before), "!".repeat(after));
                let expected =
                    serde_json::Deserializer::from_str(&text).into_iter::<String>().next();
                let read = Cursor::new(&text).string().ok().map(Cow::into_owned);
                assert_eq!(read, expected.and_then(Result::ok), "{text}");
            }
        }
    }

    #[test]
    fn digits_are_read_as_integers_are() {
        for number in ["9876543210123456789", "1000000000000000000", "0999999999999999999"] {
            for (len, rest) in (0..=19).flat_map(|len| {
                ["", "]", ":1234567", "/1234567", "é1234567"].map(|rest| (len, rest))
            }) {
                let text = format!("{}{rest}", &number[..len]);
                let expected = Cursor::new(&text).integer().filter(|_| len <= 18).map(|n| (n, len));
                let mut cursor = Cursor::new(&text);
                assert_eq!(cursor.digits().map(|n| (n, cursor.at)), expected, "{text}");
            }
        }
    }
}
