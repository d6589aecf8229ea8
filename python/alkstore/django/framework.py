"""Django's tasks framework, which is the separate package django-tasks before Django 6."""

import sys
from importlib import import_module

from .backport import refuse_outdated

try:
    from django.tasks import TaskContext as TaskContext
    from django.tasks import TaskResult as TaskResult
    from django.tasks import TaskResultStatus as TaskResultStatus
    from django.tasks import task_backends as task_backends
    from django.tasks.backends.base import BaseTaskBackend as BaseTaskBackend
    from django.tasks.base import Task as Task
    from django.tasks.base import TaskError as TaskError
    from django.tasks.signals import task_enqueued as task_enqueued
    from django.tasks.signals import task_finished as task_finished
    from django.tasks.signals import task_started as task_started
    from django.utils.json import normalize_json as normalize_json
except ImportError:
    if not hasattr(import_module("django_tasks"), "task_backends"):  # before 0.9
        refuse_outdated()

    from django_tasks import TaskContext as TaskContext
    from django_tasks import TaskResult as TaskResult
    from django_tasks import TaskResultStatus as TaskResultStatus
    from django_tasks import task_backends as task_backends
    from django_tasks.backends.base import BaseTaskBackend as BaseTaskBackend
    from django_tasks.base import Task as Task
    from django_tasks.base import TaskError as TaskError
    from django_tasks.signals import task_enqueued as task_enqueued
    from django_tasks.signals import task_finished as task_finished
    from django_tasks.signals import task_started as task_started
    from django_tasks.utils import normalize_json as normalize_json


def is_task(value: object) -> bool:
    """True for a task of Django or of django-tasks, whose classes differ on Django 6."""
    other = getattr(sys.modules.get("django_tasks.base"), "Task", Task)
    return issubclass(type(value), (Task, other))  # isinstance() would evaluate a lazy object
