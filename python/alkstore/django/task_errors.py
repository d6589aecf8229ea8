"""Recovers the class and traceback of an exception from the text in worker/outcomes.py."""

import builtins
import re
from pkgutil import resolve_name

from django.tasks.base import TaskError

from .execution.stored_job import StoredJob

_TRACEBACK = re.compile(r"^(  \+ Exception Group )?Traceback \(most recent call last\):$", re.M)
# Without a stored traceback, a SyntaxError starts with its location.
_CLASS = re.compile(r'(?:File ".*\n(?: .*\n)*)?([\w.<>]+)(?:: |$)', re.M)
_LAPSED = "the claim expired"
_WITHOUT_EXCEPTION = re.compile(rf"({_LAPSED}|expired|max attempts exceeded)$")


class StoredError(TaskError):
    """Also finds a nested class such as `Order.DoesNotExist`, which Django cannot import."""

    @property
    def exception_class(self) -> type[BaseException]:
        try:
            found = resolve_name(self.exception_class_path)
        except (AttributeError, ValueError) as error:
            raise ImportError(f"cannot import {self.exception_class_path!r}: {error}") from error
        if isinstance(found, type) and issubclass(found, BaseException):
            return found
        raise ValueError(f"{self.exception_class_path!r} is not an exception class")


def errors_of(stored: StoredJob) -> list[tuple[str, str]]:
    """Return a class path and a traceback for each failed attempt, and for any other failure."""
    status, job, history = stored
    failures = [each for each in history if each.outcome in ("retried", "dead", "lapsed")]
    texts = [
        _LAPSED if each.outcome == "lapsed" else each.error or "no reason given"
        for each in failures
    ]
    # An expiry ends no attempt, and a job can outlast its history.
    latest = job and (job.last_error if job.state == "dead" else job.retry_error)
    if latest and latest not in [each.error for each in failures]:
        texts.append(latest)
    deaths = {each.error for each in failures if each.outcome == "dead"}
    if job and job.last_error:  # a last retry sets both errors
        deaths = (deaths | {job.last_error}) - {job.retry_error}
    errors = [
        _parse(text, "alkstore.Fail" if text in deaths else "alkstore.Retry") for text in texts
    ]
    if status.state == "cancelled":
        errors.append(("asyncio.CancelledError", "the job was cancelled\n"))
    if status.result_error:
        errors.append(("alkstore.InvalidPayload", f"{status.result_error}\n"))
    return errors


def _parse(text: str, default: str) -> tuple[str, str]:
    """`default` is the class of a text that names none."""
    if _WITHOUT_EXCEPTION.match(text):
        default = "alkstore.Fail"  # as in task_finished
    elif text.startswith("the handler's process "):
        default = "builtins.ChildProcessError"
    start = _TRACEBACK.search(text)
    summary, trace = (text[: start.start()], text[start.start() :]) if start else (text, "")
    found = _CLASS.match(summary)
    path = found and _class_path(found[1], trace)
    # The summary of a Retry or Fail is its message, which the traceback of its cause lacks.
    return path or default, (trace if path and trace else text).rstrip("\n") + "\n"


def _class_path(name: str, trace: str) -> str | None:
    """Nothing is imported, because the text can be any message."""
    builtin = getattr(builtins, name, None)
    if isinstance(builtin, type) and issubclass(builtin, BaseException):
        return f"builtins.{name}"
    is_traced = re.search(rf"^(  \| )?{re.escape(name)}(: |$)", trace, re.M)
    if "." not in name:
        return f"__main__.{name}" if is_traced else None
    return name if is_traced or name.rpartition(".")[2].lstrip("_")[:1].isupper() else None
