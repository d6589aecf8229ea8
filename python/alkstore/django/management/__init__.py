"""Django looks for management commands in the `commands` package below this one."""
