"""The App of app_tasks, with the tasks that differ between its two versions.

Import this module only after prepare_process(), which chooses the version of the process.
"""

from tests.torture.app_tasks import TASK_OPTIONS, Api, app, is_new_version, run_sync

if is_new_version():

    @app.task(name="added", queue="open", keep_result=True, **TASK_OPTIONS)
    def added(token: str) -> int | None:
        return run_sync(Api(), token)

    @app.task(name="changed", queue="open", keep_result=True, **TASK_OPTIONS)
    def changed(token: str, extra: bool) -> int | None:
        return run_sync(Api(), token)

else:

    @app.task(name="changed", queue="open", keep_result=True, **TASK_OPTIONS)
    def before_the_change(token: str) -> None:
        raise AssertionError("the old version accepted the new arguments")
