"""The examples of docs/guides/django.md match tested code, and those of django-recipes.md run."""

import ast
import re
from pathlib import Path
from textwrap import indent

import pytest

from tests.python.documents.guides import django_project, read
from tests.python.helpers.manual import BLOCK, ROOT, run_with_log

pytestmark = pytest.mark.slow

PAGE = (ROOT / "docs/guides/django.md").read_text(encoding="utf-8")


def imports(code: str) -> set[tuple[str | None, str]]:
    """Return the imported names with their modules. A relative import is one of the shop."""
    return {
        (f"shop.{node.module}" if node.level else node.module, alias.name)
        for node in ast.walk(ast.parse(code))
        if isinstance(node, ast.ImportFrom)
        for alias in node.names
    }


def test_every_python_block_appears_in_tested_code_with_its_imports() -> None:
    run = ("examples/django/**/*.py", "tests/python/django/*.py")
    files = [file.read_text(encoding="utf-8") for where in run for file in ROOT.glob(where)]
    blocks = [text for kind, text in BLOCK.findall(PAGE) if kind == "python"]
    assert len(blocks) == 9
    for block in blocks:
        body = re.sub(r"\A(from .*\n|\n)*", "", block)
        found = [file for file in files if body in file or indent(body, " " * 8) in file]
        assert any(imports(block) <= imports(file) for file in found), block


LANGUAGE = """
```python
# shop/tasks.py
@task
def language():
    from django.utils.translation import get_language
    from .hooks import state
    return [get_language(), state.client.is_closed]
```
```python
from django.core.management import call_command
from django.utils import translation
from shop.tasks import language
with translation.override("de"):
    result = language.enqueue()
call_command("alkstore_worker", "--burst")
print(language.get_result(result.id).return_value)
```
"""
LISTS = """
```python
result = add.using(delay_s=60, tenant="acme").enqueue(1, 2)
from alkstore.django import store
queue = store.queue(add.queue_name)
assert [job.id for job in queue.tenant("acme").live_jobs()] == [int(result.id)]
assert queue.workers() == []
```
"""


def test_the_examples_of_results_and_middleware_run(tmp_path: Path) -> None:
    pages = read("guides/django-recipes", "python")
    # test_django_tenants.py runs this section, which needs another project.
    pages = re.sub(r"(?s)## Run tasks in a django-tenants schema.*?(?=\n## )", "", pages)
    django_project(pages + LISTS + LANGUAGE, tmp_path)
    commands = "python manage.py migrate; python manage.py shell -c 'import session'"
    assert "['de', False]" in run_with_log(f"unset PGDATABASE; {commands}", tmp_path)


def test_the_commands_inspect_the_projects_database(tmp_path: Path) -> None:
    [commands] = (text for _, text in BLOCK.findall(PAGE) if "manage.py alkstore " in text)
    django_project("", tmp_path)
    script = f"set -e; unset PGDATABASE; python manage.py migrate\n{commands}echo finished"
    assert "finished" in run_with_log(script, tmp_path)
