"""Prints a suite's results as TAP or, if `quiet`, only its failures and a summary."""


def print_result(number: int, title: str, failure: list[str], *, quiet: bool) -> None:
    """Print a test's result. `failure` is empty if it has passed."""
    if failure:
        print(f"not ok {number} - {title}", *failure, sep="\n#   ", flush=True)
    elif not quiet:
        print(f"ok {number} - {title}", flush=True)


def print_summary(tests: int, failed: int, *, quiet: bool) -> None:
    if not quiet:
        print(f"1..{tests}")
    if failed:
        print(f"# {failed} of {tests} failed")
    elif quiet:
        print(f"# {tests} passed")
