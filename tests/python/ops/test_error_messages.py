"""The list of a group's messages has every common one, whatever is taken for an ID."""

from collections import Counter
from random import Random

from alkstore._ops.jobs.error_messages import Message, summarize

SHAPES = ("KeyError: '{}'", "HTTP {}", "no file /data/{}.pdf", "404 for https://a.example/{}", "{}")


def listed(errors):
    return summarize((error, 1) for error in errors)


def generated_errors(rng):
    shapes = rng.sample(SHAPES, rng.randint(1, 2))

    def error():
        values = (rng.randrange(600), f"cus_{rng.getrandbits(40):x}", "currency", "…", "\udc80")
        return rng.choice(shapes).format(rng.choices(values, (9, 9, 1, 1, 1))[0])

    size = rng.choice((2, 5, 20))
    errors = [error() for _ in range(rng.choice((0, 2, 30, 100)))]
    for _ in range(rng.randint(1, 22)):
        errors += [error()] * (size + rng.randrange(2))
    return errors


def test_no_message_that_a_twentieth_of_the_jobs_share_is_missing():
    for seed in range(100):
        errors = generated_errors(Random(seed))
        messages, counts = listed(errors), Counter(errors)
        exact = {message.text: message.jobs for message in messages if message.is_exact}
        common = {text: n for text, n in counts.items() if n > 1 and n * 20 >= len(errors)}
        assert common.items() <= exact.items() <= counts.items(), seed
        assert sum(message.jobs for message in messages) == len(errors), seed
        assert len(messages) <= 31


def test_twenty_equally_common_codes_are_all_listed():
    errors = [f"HTTP {code}" for code in range(500, 520)]
    assert listed(errors * 5) == [Message(text, 5) for text in errors]


def test_the_examples_include_each_host():
    rng, hosts = Random(1), ["api.a.example"] * 1000 + ["api.b.example", "cdn.c.example"] * 10
    [message] = listed(f"404 for https://{host}/{rng.getrandbits(60):x}" for host in hosts)
    assert sorted(text.split("/")[2] for text in message.examples) == sorted(set(hosts))


def test_jobs_without_an_entry_are_counted_with_examples():
    errors = ["failed" + "!" * n for n in range(14)]
    assert listed(errors)[10:] == [Message(None, 4, False, errors[10:13])]
