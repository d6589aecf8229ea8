"""The log of `alkstore worker` shows failures, however the application configures logging."""

import pytest

DICT_CONFIG = """
import logging.config
handlers = {"console": {"class": "logging.StreamHandler"}}
logging.config.dictConfig({"version": 1, "handlers": handlers, "root": {"handlers": ["console"]}})
"""
FILE_CONFIG = """
import io, logging.config
logging.config.fileConfig(io.StringIO(
    "[loggers]\\nkeys=root\\n[handlers]\\nkeys=\\n[formatters]\\nkeys=\\n[logger_root]\\nhandlers="
))
"""


@pytest.mark.parametrize("options", [(), ("--processes", "1")], ids=["threads", "processes"])
@pytest.mark.parametrize("setup", [DICT_CONFIG, FILE_CONFIG], ids=["dictConfig", "fileConfig"])
def test_a_logging_configuration_does_not_silence_the_worker(project, setup, options):
    project.write(setup)
    project.enqueue("fail", max_attempts=1)
    worker = project.start("--burst", *options)
    assert worker.status() == 0
    for text in ("(job 1, attempt 1) failed", "permanently and is dead", "Traceback"):
        assert worker.log.count(text) == 1, worker.log
