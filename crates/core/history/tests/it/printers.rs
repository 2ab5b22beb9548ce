//! Prints records as tools do. In tables and objects the value is `order_id`, and the key is `note`.

use serde_json::json;
use unicode_width::UnicodeWidthStr;

/// Keys and values.
pub(crate) type Records = [(String, String)];

pub(crate) struct Layout {
    pub(crate) name: &'static str,
    /// Whether the id has to be named.
    pub(crate) is_named: bool,
    pub(crate) print: fn(&Records) -> String,
}

fn lines(records: &Records, line: fn(usize, &str, &str) -> String) -> String {
    records.iter().enumerate().map(|(at, (key, value))| line(at, key, value) + "\n").collect()
}

fn quoted(records: &Records, separator: u8) -> String {
    let mut out = csv::WriterBuilder::new().delimiter(separator).from_writer(Vec::new());
    out.write_record(["order_id", "note"]).expect("memory");
    records.iter().for_each(|(key, value)| out.write_record([value, key]).expect("memory"));
    String::from_utf8(out.into_inner().expect("memory")).expect("text")
}

fn psql(records: &Records) -> String {
    let expanded = |line: &str| {
        line.split('\t')
            .map(str::to_owned)
            .reduce(|all, next| format!("{all}{}{next}", " ".repeat(8 - all.width() % 8)))
    };
    let rows = Vec::from_iter(records.iter().map(|(key, value)| {
        [value, key].map(|cell| Vec::from_iter(cell.split('\n').filter_map(expanded)))
    }));
    let [left, right] = [(0, 8), (1, 4)].map(|(at, least)| {
        rows.iter().flat_map(|row| &row[at]).map(|line| line.width()).fold(least, usize::max)
    });
    let mut text = format!(
        " {:^left$} | {:^right$} \n-{}-+-{}-\n",
        "order_id",
        "note",
        "-".repeat(left),
        "-".repeat(right)
    );
    for [value, key] in &rows {
        for at in 0..value.len().max(key.len()) {
            let cell = |lines: &[String], width: usize, is_last: bool| {
                let line = lines.get(at).map_or("", String::as_str);
                match (at + 1 < lines.len(), " ".repeat(width - line.width())) {
                    (true, padding) => format!(" {line}{padding}+"),
                    _ if is_last => format!(" {line}"),
                    (_, padding) => format!(" {line}{padding} "),
                }
            };
            text += &format!("{}|{}\n", cell(value, left, false), cell(key, right, true));
        }
    }
    format!("{text}({} rows)\n\n", rows.len())
}

fn kcat(offset: usize, key: &str, value: &str) -> String {
    json!({"topic": "t", "partition": 0, "offset": offset, "tstype": "create", "ts": 0, "broker": 1, "key": key, "payload": value}).to_string()
}

fn dumped(offset: usize, key: &str, value: &str) -> String {
    format!(
        "| offset: {offset} CreateTime: 0 keySize: {} valueSize: {} sequence: {offset} headerKeys: [] key: {key} payload: {value}",
        key.len(),
        value.len()
    )
}

fn sqlite(records: &Records) -> String {
    lines(records, |_, key, value| format!("{value}|{key}"))
}

const fn layout(name: &'static str, is_named: bool, print: fn(&Records) -> String) -> Layout {
    Layout { name, is_named, print }
}

pub(crate) const LAYOUTS: [Layout; 12] = [
    layout("kcat", false, |all| lines(all, |_, _, value| value.into())),
    layout("kcat-json", false, |all| lines(all, kcat)),
    layout("console", false, |all| {
        lines(all, |at, key, value| format!("Partition:0\tOffset:{at}\t{key}\t{value}"))
    }),
    layout("dump", false, |all| {
        let batch = format!(
            "baseOffset: 0 lastOffset: {} count: {} isControl: false isvalid: true\n",
            all.len() - 1,
            all.len()
        );
        batch + &lines(all, dumped)
    }),
    layout("jq-objects", true, |all| {
        lines(all, |_, key, value| format!("{:#}", json!({"order_id": value, "note": key})))
    }),
    layout("jq-array", false, |all| {
        format!("{:#}\n", json!(Vec::from_iter(all.iter().map(|(_, value)| value))))
    }),
    layout("jq-strings", false, |all| lines(all, |_, _, value| json!(value).to_string())),
    layout("psql", true, psql),
    layout("csv", true, |all| quoted(all, b',')),
    layout("tsv", true, |all| quoted(all, b'\t')),
    layout("sqlite", false, sqlite),
    layout("sqlite-header", true, |all| format!("order_id|note\n{}", sqlite(all))),
];

/// The files are what Kafka 4.4.0, kcat 1.7.1, jq 1.6, psql 15 and sqlite3 3.40 printed, with times and brokers made equal, and without
/// the dump's lines above its records.
#[test]
fn the_printers_agree_with_the_tools() {
    let records = [
        ("k 1", "plain"),
        ("a|b", "say \"hi\", ok; 5"),
        ("日本", "café\\x"),
        ("one\ntwo", "89490200001234567891"),
        ("\"rush", "line 1\nline 2"),
        ("z", "a\tb"),
    ];
    for Layout { name, print, .. } in LAYOUTS {
        let real = std::fs::read_to_string(format!(
            "{}/tests/printed/{name}.txt",
            env!("CARGO_MANIFEST_DIR")
        ))
        .expect(name);
        let own = print(&records.map(|(key, value)| (key.into(), value.into())));
        assert_eq!(own.rsplit("isvalid: true\n").next(), Some(&*real), "{name}");
    }
}
