"""`perjury.app`, on the example that loses records."""

import sys
from pathlib import Path

import perjury
import pytest

CONSUMER = Path(__file__).parents[3] / "record/app/examples/python/consumer.py"
TOPICS = {"input": "orders", "effects": "topic:invoices"}


def test_a_failed_assertion_says_what_to_change(tmp_path):
    points = ["delay-commit@1", "hold-produce:invoices@1"]
    run = [sys.executable, CONSUMER, "no-flush"]
    report = perjury.app(run, **TOPICS, at=points, no_confirm=True, patience="20s", store=tmp_path)
    assert not report and report.verdict == "invalid", str(report)
    assert report.ledger["lost"] > 0
    assert "Flush the producer before you commit." in str(report)


def test_a_wrong_option_is_an_error(tmp_path):
    with pytest.raises(perjury.InputError, match="topic:NAME"):
        perjury.app("true", input="orders", effects="invoices", store=tmp_path)
