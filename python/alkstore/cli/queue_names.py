"""Translates between the QUEUE and --outbox arguments and the names that the database stores."""

from __future__ import annotations

import argparse

from ..calls.arguments import name_text, outbox_queue_name, queue_argument
from ..errors import InvalidName
from ..outbox import Outbox
from ..queue import Queue
from ..store import Store


def queue_or_outbox(store: Store, options: argparse.Namespace) -> Queue | Outbox:
    """Return the queue that the command names, or the outbox with --outbox."""
    queue_name(options)  # validates the name
    return store.outbox(options.queue) if options.outbox else store.queue(options.queue)


def queue_name(options: argparse.Namespace) -> str:
    """Return the name under which the database stores the queue or outbox.

    Raises InvalidName if the user passed the internal name of an outbox.
    """
    name = name_text(queue_kind(options), options.queue)
    if options.outbox:
        return outbox_queue_name(name)
    if (outbox := queue_argument(name).get("outbox")) is not None:
        raise InvalidName(
            f"invalid_name: {name!r} is the internal name of an outbox; use {outbox} --outbox"
        )
    return name


def queue_as_arguments(queue: str) -> str:
    """Return the arguments that select a stored queue, such as "emails" or "mail --outbox"."""
    [(keyword, name)] = queue_argument(queue).items()
    return f"{name} --outbox" if keyword == "outbox" else name


def describe_queue(options: argparse.Namespace) -> str:
    """Return a phrase for messages, such as "queue emails" or "outbox mail"."""
    return f"{queue_kind(options)} {options.queue}"


def queue_kind(options: argparse.Namespace) -> str:
    return "outbox" if options.outbox else "queue"
