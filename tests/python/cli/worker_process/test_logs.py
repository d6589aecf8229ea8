"""The log handler writes what the standard handler would, apart from escapes and UTC."""

import logging
import time

import pytest

from alkstore.cli.worker_process.logs import _FORMAT, FORMAT_WITHOUT_LEVEL, StreamHandler


def record(**attributes):
    defaults = {"msg": "%s is 100%%", "args": ("é",), "levelname": "INFO"}
    return logging.makeLogRecord(defaults | {"created": 1e9, "msecs": 0.0} | attributes)


@pytest.mark.parametrize("line_format", [_FORMAT, FORMAT_WITHOUT_LEVEL])
@pytest.mark.parametrize(
    "settings",
    [{}, {"datefmt": "%H"}, {"default_msec_format": None}, {"converter": lambda _: time.gmtime(5)}],
)
def test_lines_match_the_standard_formatter(line_format, settings):
    handler, standard = StreamHandler(line_format), logging.Formatter(line_format)
    vars(handler.formatter).update(settings)
    standard.converter, standard.default_msec_format = time.gmtime, "%s,%03dZ"
    vars(standard).update(settings)
    for attributes in (
        {},
        {"created": 1e9 + 0.999, "msecs": 999.0, "levelname": "WARNING"},
        {"created": 1e9 + 1},
        {"created": 1e9 - 3600},
        {"args": ("two\n\tlines",)},
        {"msg": {"not": "text"}, "args": ()},
        {"exc_info": (ValueError, ValueError("no route"), None)},
        {"exc_text": "from a child process"},
        {"stack_info": "Stack"},
    ):
        assert handler.format(record(**attributes)) == standard.format(record(**attributes))


def test_an_application_can_replace_the_formatter_and_add_a_filter(capsys):
    handler = StreamHandler(_FORMAT)
    handler.setFormatter(logging.Formatter("\x1b[1m%(message)s"))
    handler.addFilter(lambda record: record.args != ("secret",))
    for value in ("plain", "secret", "\x07"):
        handler.handle(record(args=(value,)))
    assert capsys.readouterr().err == "\x1b[1mplain is 100%\n\x1b[1m\\x07 is 100%\n"


def test_a_malformed_record_is_reported_instead_of_raised(capsys):
    StreamHandler(_FORMAT).handle(record(args=(1, 2)))
    assert "--- Logging error ---" in capsys.readouterr().err
