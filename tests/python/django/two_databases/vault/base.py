import os
from pathlib import Path

from django.db.backends.postgresql import base

LOGIN = Path(os.environ["LOGIN_FILE"])  # a file, so that child processes see changes


class DatabaseWrapper(base.DatabaseWrapper):
    def get_connection_params(self):
        params = super().get_connection_params()
        login = LOGIN.read_text()
        if login == "sealed":
            raise RuntimeError("the vault refused the token hunter2")
        return {**params, "user": login, "password": "secret"} if login else params
