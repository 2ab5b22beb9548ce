//! Parts of a line in the layout of Perjury's own writer, which need neither names to be looked up nor white space to be skipped.
//!
//! Each step is for [`Cursor::attempt`]. What it returns is what the general reader would make of the same text.

use super::cursor::Cursor;
use crate::columns::PROCESS_MAX;
use crate::event::{F, Kind, RecordMeta};

/// The fields before the value of a send or a poll. The index and the time come with their positions.
pub(super) struct Head {
    pub(super) index: (u64, usize),
    pub(super) time: (i64, usize),
    pub(super) process: u32,
    pub(super) kind: Kind,
    pub(super) f: F,
}

#[inline(always)]
pub(super) fn head(c: &mut Cursor<'_>) -> Option<Head> {
    c.literal(br#"{"index":"#)?;
    let (index_at, index) = (c.at, c.digits()?.cast_unsigned());
    c.literal(br#","time":"#)?;
    let (time_at, time) = (c.at, c.digits()?);
    c.literal(br#","process":"#)?;
    let process = u32::try_from(c.digits()?).ok().filter(|number| *number <= PROCESS_MAX)?;
    let kind = c.literal(br#","type":"invoke","f":"#).map(|()| Kind::Invoke);
    let kind = kind.or_else(|| c.literal(br#","type":"ok","f":"#).map(|()| Kind::Ok))?;
    let f = c.literal(br#""send","value":"#).map(|()| F::Send);
    let f = f.or_else(|| c.literal(br#""poll","value":"#).map(|()| F::Poll))?;
    Some(Head { index: (index, index_at), time: (time, time_at), process, kind, f })
}

/// `[offset,value` of two plain numbers.
#[inline(always)]
fn placed(c: &mut Cursor<'_>) -> Option<(i64, i64)> {
    c.literal(b"[")?;
    let offset = c.digits()?;
    c.literal(b",")?;
    Some((offset, c.digits()?))
}

/// `[offset,value]`.
#[inline(always)]
pub(super) fn record(c: &mut Cursor<'_>) -> Option<(i64, i64)> {
    placed(c).filter(|_| c.literal(b"]").is_some())
}

/// `[offset,value,{"ts":1,"key":"k","epoch":2}]`, where key and epoch are optional. The details go into `meta`, whose key keeps its memory.
#[inline(always)]
pub(super) fn detailed(c: &mut Cursor<'_>, meta: &mut RecordMeta) -> Option<(i64, i64)> {
    let record = placed(c)?;
    c.literal(br#",{"ts":"#)?;
    meta.ts = Some(c.digits()?);
    match c.literal(br#","key":"#) {
        Some(()) => c.plain_string()?.clone_into(meta.key.get_or_insert_default()),
        None => meta.key = None,
    }
    meta.epoch = match c.literal(br#","epoch":"#) {
        Some(()) => Some(i32::try_from(c.digits()?).ok()?),
        None => None,
    };
    c.literal(b"}]").map(|()| record)
}

#[cfg(test)]
mod tests {
    use crate::jsonl::read_event;

    #[test]
    fn the_usual_layout_means_what_it_does_with_spaces() {
        let details = [
            r#"{"ts":1798518802507,"key":"k2"}"#,
            r#"{"ts":0}"#,
            r#"{"ts":1,"key":"","epoch":7}"#,
            r#"{"ts":1,"epoch":2147483648}"#,
            r#"{"ts":01}"#,
            r#"{"ts":1.5}"#,
            r#"{"ts":-1,"key":null}"#,
            r#"{"ts":1,"key":"a long key with é and \" in it"}"#,
            "{\"ts\":1,\"key\":\"a long key with a \t\"}",
            r#"{"ts":1,"key":"k","corrupt":"checksum"}"#,
            r#"{"key":7}"#,
        ];
        let read = |line: &str| read_event(line.as_bytes(), "h", 1).ok();
        let mut accepted = 0;
        for (one, other) in details.iter().flat_map(|one| details.map(|other| (one, other))) {
            let records = format!("[0,5,{one}],[1,6],[2,7,{other}]");
            let value = format!(r#"[["poll",{{"t-0":[{records}],"7":[]}}],["send","t-0",[3,8]]]"#);
            let line = format!(
                r#"{{"index":4,"time":12345678901,"process":3,"type":"ok","f":"poll","value":{value}}}"#
            );
            assert_eq!(read(&line), read(&line.replace(',', " , ")), "{line}");
            accepted += usize::from(read(&line).is_some());
        }
        assert_eq!(accepted, 7 * 7);
    }
}
