"""Run the model-based test or the fuzzer with a random seed and a chosen length.

python -m tests.model steps 100000     compare both engines with the reference model
python -m tests.model inputs 100000    fuzz every argument of every call
"""

import argparse
import os
import sys

import pytest

TESTS = {
    "steps": ["tests/python/model/test_model.py", "-k", "the_model"],
    "inputs": ["tests/python/model/test_bad_input.py"],
}


def main() -> int:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("mode", choices=TESTS, help="the test to run")
    parser.add_argument("number", type=int, help="how many steps or inputs to generate")
    options = parser.parse_args()
    os.environ[options.mode.upper()] = str(options.number)
    return pytest.main(["-s", *TESTS[options.mode]])


if __name__ == "__main__":
    sys.exit(main())
