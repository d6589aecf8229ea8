"""An ID is told from an error code, in the messages of common libraries."""

import string
from random import Random

import pydantic
import pytest

from alkstore._ops.jobs.error_patterns import count_patterns, pattern_finder

_random = Random(7)


def token(alphabet=string.ascii_letters + string.digits, length=14):
    return "".join(_random.choices(alphabet, k=length))


class Order(pydantic.BaseModel):
    amount: int = 0
    count: int = 0


def invalid(**fields):
    with pytest.raises(pydantic.ValidationError) as caught:
        Order(**fields)
    return str(caught.value).partition("\n    For further")[0]


def patterns(*kinds):
    """Each kind is a number of jobs, and a function that returns the error of job n."""
    errors = [error(n) for jobs, error in kinds for n in range(1, jobs + 1)]
    counts = count_patterns((text, 1) for text in errors)
    assert set(map(pattern_finder(counts), errors)) == set(counts)
    return counts


def stripe(code):
    return lambda n: f"Stripe error {code} (request req_{token()})"


def test_codes_stay_apart_beside_request_ids():
    assert patterns((10, stripe(40021)), (10, stripe(40977))) == {
        "Stripe error 40021 (request …)": 10,
        "Stripe error 40977 (request …)": 10,
    }


def test_a_code_of_few_jobs_is_not_hidden():
    found = patterns((500, stripe(40021)), (2, stripe(40977)), (1, lambda n: "Stripe error 1"))
    assert found == {
        "Stripe error 40021 (request …)": 500,
        "Stripe error 40977 (request …)": 2,
        "Stripe error 1": 1,
    }


def test_many_rare_codes_do_not_hide_a_common_one():
    found = patterns((100, lambda n: "error 21211"), (8, lambda n: f"error {21600 + n}"))
    assert found == {"error 21211": 100} | {f"error {21601 + n}": 1 for n in range(8)}


@pytest.mark.parametrize(
    ("pattern", "values"),
    [
        ("Request …: No such {}: '…'", ("customer", "charge")),
        ("HTTP 400 error: Unable to create record: The '{}' number … is not valid", ("To", "From")),
        ("An error occurred ({}) when calling GetObject: key …", ("NoSuchKey", "AccessDenied")),
        ('violates unique constraint "{}"\nDETAIL:  Key (id)=(…) already exists.', ("a_1", "a_2")),
        ('{{"code":{},"id":"…"}}', (404, 500)),
        ("错误{}请求…", (40021, 40977)),
    ],
)
def test_each_kind_of_id_is_ignored(pattern, values):
    base64 = string.ascii_letters + string.digits + "+/"
    for make_id in (
        str,
        lambda n: str(n % 30),
        lambda n: f"+1500555{n:04}",
        lambda n: f"{token(string.ascii_lowercase, n % 9 + 3)}@example.com",
        lambda n: f"{token('0123456789abcdef', 8)}-{token('0123456789abcdef', 4)}",
        lambda n: token(base64, 40),
        lambda n: token(string.ascii_lowercase),
    ):
        texts = [pattern.format(value) for value in values]
        kinds = [(125, lambda n, t=text, make=make_id: t.replace("…", make(n))) for text in texts]
        assert patterns(*kinds) == dict.fromkeys(texts, 125)


def test_pydantic_errors_differ_by_field_and_not_by_input():
    found = patterns((30, lambda n: invalid(amount=f"{n}a")), (9, lambda n: invalid(count=f"{n}b")))
    assert found == {invalid(amount="…"): 30, invalid(count="…"): 9}


def test_one_error_has_a_code_where_another_has_an_id():
    found = patterns(
        (120, lambda n: f"User {n} does not exist"),
        (6, lambda n: f"HTTP {404 if n > 2 else 500} from the server"),
    )
    assert found == {
        "User … does not exist": 120,
        "HTTP 404 from the server": 4,
        "HTTP 500 from the server": 2,
    }


def test_a_few_values_and_different_sentences_stay_apart():
    words = ["refused", "reset", "closed", "aborted", "lost", "failed", "denied"]
    assert len(patterns((7, lambda n: f"Connection {words[n - 1]}"))) == 7
    assert len(patterns((5, lambda n: f"HTTP {500 + n}"))) == 5
    assert patterns((6, lambda n: f"order {n}")) == {"order …": 6}


def test_errors_after_the_first_ten_thousand_are_compared_too():
    found = patterns((10_002, stripe(40021)), (10, stripe(40977)))
    assert found == {"Stripe error 40021 (request …)": 10_002, "Stripe error 40977 (request …)": 10}
