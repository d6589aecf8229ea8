"""Renders docs/reference/python.md from the signatures and docstrings of the package.

A new public name needs a place in TOPICS. Members of classes are found automatically.
"""

import inspect
import pkgutil
import re
import subprocess
import sys
import textwrap
from collections.abc import Iterator
from importlib import import_module
from pathlib import Path
from typing import Any, get_origin

from docs.site import python_api as api

PAGE = Path(__file__).parents[1] / "reference" / "python.md"
COMMAND = "make generate"

# A name is relative to the package. `module:` stands for the module's docstring, and
# `Store@module` for the methods that Store gets from that module.
TOPICS = {
    "Opening a database": "open Store Transaction types:Tx",
    "Queues and jobs": (
        "Queue RawJson Job JobHandle JobRecord Status BatchStatus Attempt Child ChildResult "
        "Progress Counts "
        "Limit Swept WorkerRecord"
    ),
    "Workers": "Worker worker:Handler worker:HandlerLookup worker:Route "
    "Retry Snooze Fail worker:JobInterrupted StopToken",
    "Tasks": "tasks: tasks:App tasks:Task tasks:PreparedCall tasks:Batch "
    "tasks:Cron tasks:Daily tasks:TaskSchedule "
    "tasks:current_job tasks:TaskContext tasks:DeadJob "
    "tasks.tracing:OpenTelemetry",
    "Periodic jobs": "Store@schedules Fired",
    "Locks": "Store@locks Lock",
    "Transactional outbox": "Outbox",
    "Event streams": "Stream Event",
    "Pub/sub messages": "Store@messages",
    "Asyncio": "open_async AsyncStore AsyncTransaction AsyncQueue AsyncJobHandle AsyncOutbox "
    "AsyncStream",
    "Installation and migrations": "install installer migration_statements "
    "alembic:exclude_alkstore sqlite_utils_plugin:migrations __version__",
    "Testing": "testing: testing:enqueued testing:drain testing:adrain testing:use_database "
    "pytest_plugin:alkstore_url",
    "Django": "django:store django.tasks:AlkstoreBackend django.tasks:InlineBackend "
    "django.tasks:task_options "
    "django.tasks:Cron django.tasks:Daily django.tasks:TaskSchedule django.tasks:current_job "
    "django.tasks:AlkstoreTask django.tasks:PreparedCall django.tasks:Batch "
    "django.tasks:continue_with django.tasks:acontinue_with django.tasks:TaskContext "
    "django.tracing:OpenTelemetry "
    "django.tasks:on_dead django.tasks:DeadJob "
    "django.tasks:run django.testing:run_tasks django.urls:urlpatterns",
    "Dashboard and command line": "web:app cli:main cli:parser",
    "Exceptions": "AlkstoreError InvalidName InvalidPayload InvalidOption InvalidSpec Busy "
    "Unavailable StoreClosed TransactionAborted NotInstalled MissingObjects VersionMismatch "
    "LockHeld LockLost LeadershipLost WorkerStalled",
}
STORE_TOPICS = {f"alkstore.{name}" for name in re.findall(r"@(\w+)", " ".join(TOPICS.values()))}
# Users construct these classes. They get the instances of all others from the package.
CONSTRUCTED = {"RawJson", "Retry", "Snooze", "StopToken", "Worker", "HandlerLookup", "Route"}
CONSTRUCTED |= {"App", "Cron", "Daily", "OpenTelemetry"}
# Modules that export names of the package a second time.
ALIAS_MODULES = ("alkstore.types", "alkstore.worker")

# Django's task has these methods with its own arguments or results. The others are as in `Task`.
OWN_DJANGO_METHODS = {"using", "enqueue_batch", "aenqueue_batch"}

ASYNC_VERSION = re.compile(r"The async version of `(?:\w+\.)?(\w+)\(\)`\.")
SECTION = re.compile(r"(Args|Attributes|Returns|Yields|Raises):\n(.*)", re.DOTALL)
ITEM = re.compile(r"^(\*{0,2}\w+(?:, \w+)*): ", re.MULTILINE)


class Reference:
    """The text of the page, and the public names that have no documentation."""

    def __init__(self) -> None:
        self.undocumented: list[str] = []
        self._described: dict[tuple[type, str], str] = {}  # the heading of each member
        self._paths: dict[int, str] = {}  # of each object that has been described, by id()
        body = [block for topic in TOPICS for block in self._topic(topic)]
        blocks = [
            "# Python API reference",
            f"<!-- Generated from the docstrings. Do not edit; run `{COMMAND}`. -->",
            *markdown(api.docstring(import_module("alkstore"))),
            "In signatures, `Duration` is `float | timedelta`, and an argument whose default is\n"
            "None also accepts None.",
            "## Contents",
            "\n".join(f"- {link(topic, topic)}" for topic in TOPICS),
            *body,
            *_aliases(),
        ]
        self.text = _formatted("\n\n".join(blocks) + "\n")

    def _topic(self, topic: str) -> Iterator[str]:
        yield f"## {topic}"
        repeated = []
        for entry in TOPICS[topic].split():
            submodule, _, name = entry.rpartition(":")
            module = f"alkstore.{submodule}".rstrip(".")
            if "@" in name:
                yield from self._store_methods(f"alkstore.{name.partition('@')[2]}")
            elif name and (first := self._paths.get(id(getattr(import_module(module), name)))):
                repeated.append(link(f"`{module}.{name}`", first))
            elif name:
                yield from self._entry(module, name)
            else:
                yield from markdown(api.docstring(import_module(module)))
        if repeated:
            yield f"### Names that {topic} shares with tasks"
            yield wrap(f"These are the same objects: {', '.join(repeated)}.")

    def _store_methods(self, module: str) -> Iterator[str]:
        store = import_module("alkstore").Store
        members = [each for each in api.members(store) if each.owner.__module__ == module]
        for each in members:
            yield from self._method("Store", each, "###")

    def _entry(self, module: str, name: str) -> Iterator[str]:
        path, value = f"{module}.{name}", pkgutil.resolve_name(f"{module}:{name}")
        if module.startswith("alkstore.tasks"):
            self._paths[id(value)] = path
        yield f"### `{path}`"
        if inspect.isfunction(value) or name in CONSTRUCTED:
            yield fenced(api.signature(name, value))
        if inspect.isclass(value) and issubclass(value, Exception):
            yield f"Subclass of `{value.__bases__[0].__name__}`."
        if inspect.isclass(value) or inspect.isfunction(inspect.unwrap(value)):
            doc = api.docstring(value)
        else:
            doc = api.variable_doc(module, name)
            if not doc and module.startswith("alkstore.django"):  # the module's only export
                doc = api.docstring(import_module(module))
        yield from self._doc(path, doc)
        cls = get_origin(value) or value
        members = api.members(cls if inspect.isclass(cls) else type(value))
        if path == "alkstore.django.tasks.Batch":  # its headings must differ from tasks.Batch's
            name = "django.tasks.Batch"
        members.sort(key=lambda each: each.name != "enqueue")  # what most readers look for
        if name == "Store":
            members = [each for each in members if each.owner.__module__ not in STORE_TOPICS]
        if name == "AlkstoreTask":
            of_task = {n: at for (_, n), at in self._described.items() if at.startswith("Task.")}
            for each in members:
                if each.doc and each.name in of_task.keys() - OWN_DJANGO_METHODS:
                    self._described[each.owner, each.name] = of_task[each.name]
        yield from self._members(name, path, doc, members)

    def _is_new(self, member: api.Member) -> bool:
        return (member.owner, member.name) not in self._described and not _overrides(member)

    def _members(self, name: str, path: str, doc: str, members: list[api.Member]) -> Iterator[str]:
        new = [each for each in members if self._is_new(each)]
        if overrides := [f"`{name}.{each.name}`" for each in members if _overrides(each)]:
            yield wrap(f"These members implement the base class's API: {', '.join(overrides)}.")
        if shared := [each for each in members if (each.owner, each.name) in self._described]:
            yield from self._shared(name, shared)
        attributes = [each for each in new if not each.function]
        arguments = [a for a in attributes if not a.doc and re.search(rf"\b{a.name}: ", doc)]
        if arguments:
            listed = ", ".join(f"`{name}.{each.name}`" for each in arguments)
            yield wrap(f"These arguments are also available as attributes: {listed}.")
        if others := [each for each in attributes if each not in arguments]:
            yield "**Attributes**"
            alike: dict[str, list[api.Member]] = {}
            for each in others:
                alike.setdefault(each.doc or each.name, []).append(each)
            yield "\n".join(self._attributes(name, group) for group in alike.values())
        twins = {sync[1]: each for each in new if (sync := ASYNC_VERSION.fullmatch(each.doc))}
        for each in new:
            if each in twins.values():
                continue
            if each.function:
                yield from self._method(name, each, "####")
                if twin := twins.get(each.name):
                    self._described[twin.owner, twin.name] = f"{name}.{each.name}"
                    yield f"**Async version:** `{name}.{twin.name}`"
            else:
                self._described[each.owner, each.name] = path

    def _method(self, name: str, member: api.Member, level: str) -> Iterator[str]:
        heading = self._described[member.owner, member.name] = f"{name}.{member.name}"
        yield f"{level} {_heading(name, member.name)}"
        yield fenced(api.signature(member.name, member.function))
        yield from self._doc(heading, member.doc)

    def _shared(self, name: str, members: list[api.Member]) -> Iterator[str]:
        by_usage: dict[str, list[str]] = {}
        for each in members:
            is_async = each.function and name.startswith("Async")
            keyword = api.async_keyword(each.function) if is_async else ""
            found = link(f"`{name}.{each.name}`", self._described[each.owner, each.name])
            by_usage.setdefault(keyword and f", with `{keyword}`", []).append(found)
        for usage, links in by_usage.items():
            yield wrap(f"As described above{usage}: {', '.join(links)}.")

    def _attributes(self, name: str, members: list[api.Member]) -> str:
        """Describe attributes that have the same documentation."""
        labels = (
            f"`{name}.{each.name}`"
            + (each.annotation and f" (`{api.public_type(each.annotation)}`)")
            for each in members
        )
        text = " ".join(self._doc(f"{name}.{members[0].name}", members[0].doc))
        return wrap(f"{', '.join(labels)}: {text}", "- ")

    def _doc(self, name: str, doc: str) -> Iterator[str]:
        # Dataclasses and named tuples without a docstring get their signature as one.
        if not doc or doc.startswith(f"{name.rpartition('.')[2]}("):
            self.undocumented.append(name)
        return markdown(doc)


def _formatted(page: str) -> str:
    """Format the examples as `ruff format --check` requires in every Markdown file."""
    command = [sys.executable, "-m", "ruff", "format", "--stdin-filename", str(PAGE)]
    return subprocess.check_output(command, input=page, encoding="utf-8")


def _overrides(member: api.Member) -> bool:
    """True if the member leaves its documentation to a base class from another library."""
    bases = (base for base in member.owner.__mro__ if not base.__module__.startswith("alkstore"))
    return not member.doc and any(member.name in vars(base) for base in bases)


def _heading(owner: str, method: str) -> str:
    """Anchors ignore case, so the methods of Django's `store` need other headings than `Store`."""
    return f"`{owner}.{method}`{' in Django' if owner == 'store' else ''}"


def _aliases() -> Iterator[str]:
    yield "## Other import paths"
    exported = import_module("alkstore").__all__
    names = [
        f"`{module}.{name}`"
        for module in ALIAS_MODULES
        for name in import_module(module).__all__
        if name in exported
    ]
    yield wrap(
        f"These are the same objects as in `alkstore`: {', '.join(names)}. A name can also be "
        "imported from the top-level module that defines it, such as `alkstore.errors.Busy`."
    )


def markdown(doc: str) -> Iterator[str]:
    """Convert a docstring with Google-style sections and indented examples to Markdown blocks."""
    for block in re.split(r"\n\n+(?=\S)", doc):
        if section := SECTION.fullmatch(block):
            yield from _section(section[1], textwrap.dedent(section[2]))
            continue
        text, _, example = block.partition("\n\n")
        yield text if re.search(r"^- ", text, re.MULTILINE) else wrap(text)
        if example:
            yield fenced(textwrap.dedent(example))


def _section(title: str, body: str) -> Iterator[str]:
    title = "Parameters" if title == "Args" else title
    if title in ("Returns", "Yields") or not ITEM.match(body):
        yield wrap(f"**{title}:** {body}")
        return
    _, *parts = ITEM.split(body)
    items = zip(parts[::2], parts[1::2], strict=True)
    yield f"**{title}**"
    yield "\n".join(wrap(f"`{name}`: {text}", "- ") for name, text in items)


def wrap(text: str, bullet: str = "") -> str:
    options: dict[str, Any] = {"break_long_words": False, "break_on_hyphens": False}
    indent = " " * len(bullet)
    text = " ".join(text.split())
    return textwrap.fill(text, 120, initial_indent=bullet, subsequent_indent=indent, **options)


def fenced(code: str) -> str:
    return f"```python\n{code}\n```"


def link(label: str, heading: str) -> str:
    anchor = re.sub(r"[^\w -]", "", heading).lower().replace(" ", "-")
    return f"[{label}](#{anchor})"
