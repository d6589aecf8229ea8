"""The ways in which a handler can end an attempt."""

import alkstore
from alkstore import Fail, Retry


class Unreadable(Exception):
    def __str__(self) -> str:
        raise RuntimeError("no text")


class UnreadableFail(Fail):
    def __str__(self) -> str:
        raise RuntimeError("no text")


class RetryWithoutDelay(Retry):
    def __init__(self) -> None:
        Exception.__init__(self, "no delay")


LONG = "x" * 1_000_000

ENDINGS: list[tuple[BaseException, str]] = [
    (SystemExit(3), "SystemExit: 3"),
    (KeyboardInterrupt(), "KeyboardInterrupt"),
    (GeneratorExit(), "GeneratorExit"),
    (MemoryError(), "MemoryError"),
    (alkstore.StoreClosed("another one"), "alkstore.errors.StoreClosed: another one"),
    (Unreadable(), f"{__name__}.Unreadable: <exception str() failed>"),
    (UnreadableFail(), "UnreadableFail"),
    (RetryWithoutDelay(), "no delay"),
    (Fail("a\0b"), "a\\0b"),
    (Exception("a\0b"), "Exception: a\\0b"),
    (Exception("\ud800"), "Exception: ?"),
    (Fail("\ud800"), "?"),
    (Fail(LONG), LONG[:65536]),
    (Fail(ValueError("wrapped")), "wrapped"),
]
