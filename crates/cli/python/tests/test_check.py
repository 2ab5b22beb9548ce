"""The installed package, on histories of the golden corpus."""

import json
from pathlib import Path

import perjury
import pytest

HISTORIES = Path(__file__).parents[4] / "histories"
LOST = HISTORIES / "lost-write/one-of-two-sends.jsonl"


@pytest.mark.parametrize(
    ("verdict", "history"),
    [
        ("valid", HISTORIES / "valid/a-commit-of-what-was-given.jsonl"),
        ("invalid", LOST),
        ("unknown", HISTORIES / "unknown/no-final-read.jsonl"),
    ],
)
def test_a_report_is_true_if_the_history_is_valid(verdict, history):
    report = perjury.check(history)
    assert (report.verdict, report.valid, bool(report)) == (verdict, verdict == "valid", verdict == "valid")


def test_a_failed_assertion_tells_the_headline():
    assert "1 acknowledged record lost on b (offset 0)" in repr(perjury.check(LOST))


@pytest.mark.parametrize("history", sorted(HISTORIES.glob("lost-write/*.jsonl")), ids=lambda path: path.stem)
def test_events_have_the_report_of_their_file(history):
    of_file, of_events = perjury.check(history), perjury.check(map(json.loads, history.open()))
    for report in (of_file, of_events):
        del report.data["path"], report.data["timings"]
    assert of_file.to_json() == of_events.to_json()


def test_a_row_of_pandas_is_an_event():
    rows = [{"error": float("nan"), **json.loads(line)} for line in LOST.read_text().splitlines()]
    assert list(perjury.check(rows).anomalies) == ["lost-write"]


def test_several_paths_are_one_history(tmp_path):
    logs = set()
    for line in (HISTORIES / "valid/two-producers-and-a-group-of-two.log").read_text().splitlines():
        client, text = line.split("|", 1)
        logs.add(tmp_path / f"{client.strip()}.log")
        with (tmp_path / f"{client.strip()}.log").open("a") as log:
            log.write(text + "\n")
    counts = perjury.check(logs).data["counts"]
    assert (len(logs), counts["acknowledged"], counts["acknowledged_read"]) == (4, 5, 5)


def test_options_are_those_of_the_command_line():
    report = perjury.check(LOST, ignore=["lost-write", "unseen"], model=None)
    assert report and not report.anomalies
    report = perjury.check(LOST, config={"acks": 1, "enable.idempotence": False}, only="lost-write", ww_deps=True)
    assert report.anomalies["lost-write"]["judgement"] == "allowed"


def test_claims_can_be_assumed_and_withdrawn():
    report = perjury.check(LOST, assume=["send-order", "no-one-clock"])
    assert report.data["contract"]["options"] == ["--assume=no-one-clock", "--assume=send-order"]
    with pytest.raises(perjury.InputError, match="is not a claim"):
        perjury.check(LOST, assume="everything")


def test_fail_on_is_stricter_than_the_contract():
    history, config = HISTORIES / "lost-write/passed-over.jsonl", {"acks": 1}
    assert perjury.check(history, config=config, fail_on="duplicates")
    report = perjury.check(history, config=config, fail_on=["loss", "duplicates"])
    assert (report.verdict, bool(report), report.ledger["lost"]) == ("valid", False, 1)
    assert "1 record lost" in repr(report)


def test_a_notebook_shows_no_markup_of_the_history():
    events = LOST.read_text().replace('"b"', '"<b>"').splitlines()
    shown = perjury.check(map(json.loads, events))._repr_html_()
    assert "lost on &lt;b&gt; (offset 0)" in shown and "<b>" not in shown


@pytest.mark.parametrize(
    ("history", "options", "message"),
    [
        ("nowhere.edn", {}, "^cannot read nowhere.edn: .*; give a history file"),
        ([], {}, "the file is empty"),
        ([{"type": "ok", "f": "read"}, {"type": "okay", "f": "read"}], {}, "line 2"),
        (LOST, {"modell": "queue"}, "a similar argument exists: '--model'"),
    ],
)
def test_what_cannot_be_judged_is_an_error_in_the_programs_words(history, options, message):
    with pytest.raises(perjury.InputError, match=message):
        perjury.check(history, **options)
