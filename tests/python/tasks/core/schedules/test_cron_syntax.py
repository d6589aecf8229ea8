"""The accepted spellings of cron expressions, and the errors and warnings about them."""

import warnings

import pytest

from alkstore import InvalidSpec
from alkstore.tasks.core.schedules import cron_syntax
from alkstore.tasks.core.schedules.calendars import Cron, validate_schedule


@pytest.mark.parametrize(
    ("written", "stored"),
    [
        ("0 9 * * sat-sun", "0 9 * * sat-7"),
        ("0 9 * * 1,5-0/2", "0 9 * * 1,5-7/2"),
        ("0 9 * * Friday-SUNDAY", "0 9 * * Fri-7"),
        ("0 9 * * sunday-tuesday", "0 9 * * sun-tue"),
        ("0 9 * march-may,July monday#2", "0 9 * mar-may,Jul mon#2"),
        ("0 9 ? * mon", "0 9 * * mon"),
        ("0 0 9 1 * ?", "0 0 9 1 * *"),
        ("0 9,  17 * * 1, 3", "0 9,17 * * 1,3"),
    ],
)
def test_other_spellings_are_stored_in_the_syntax_of_earlier_releases(written, stored):
    assert Cron(written).expression == Cron(stored).expression == stored


@pytest.mark.parametrize("days", ["sun-sun", "0-0", "00-SUN", "0-07", "Mon-Fri", "5L", "*/3"])
@pytest.mark.filterwarnings("ignore:.*a step restarts")
def test_an_expression_that_earlier_releases_accepted_is_unchanged(days):
    assert str(Cron(f"0 9 * MAY {days}")) == f"0 9 * MAY {days} UTC"


@pytest.mark.parametrize(
    ("expression", "message"),
    [
        ("60 * * * *", "the minute '60' is invalid. Use 0-59"),
        ("60 * * * * *", "the second '60' is invalid"),
        ("0 9, 24 * * *", "the hour '9,24' is invalid. Use 0-23"),
        ("0 0 0 * *", "the day of the month '0' is invalid"),
        ("0 0 * monday *", "the month 'monday' is invalid"),
        ("0 0 * * monday,funday", "the day of the week 'monday,funday' is invalid"),
        ("0 0 * * fri-mon", "ascending ranges"),
        ("* * * * 1#2/2", "the day of the week '1#2/2' is invalid"),
        ("0 12 * * ? *", "the month '?' is invalid. With six fields, the first is the second"),
        ("0 0 12 * * ? 2030", "expected 5 or 6 fields, but found 7"),
        ("0 9 * * 1\u20135", r"'1\u20135' contains a character that is not ASCII"),
        ("0 0 30 2 *", "never occurs"),
    ],
)
def test_an_error_quotes_the_field_that_is_wrong(expression, message):
    with pytest.raises(InvalidSpec) as caught:
        Cron(expression)
    assert message in str(caught.value)
    assert caught.value.spec == expression


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        ("*/90 * * * *", r"'\*/90' matches once every hour.*'@every 90m'"),
        ("0 0 1-23/48 * * *", "'1-23/48' matches once every day.*'@every 48h'"),
        ("0 0 9 ? * 2-6", "2 is 'tue' here, but 'mon' in Quartz"),
        ("0 9 8-14 * tuesday", "also on every 'tue'.*'tue#2'"),
    ],
)
def test_a_misleading_expression_is_refused_unless_it_is_already_stored(text, reason):
    with pytest.raises(InvalidSpec, match=reason) as caught:
        Cron(text)
    assert caught.value.spec == text
    assert Cron(cron_syntax.StoredExpression(text)).expression == cron_syntax.normalize(text)


def test_a_step_may_fill_its_field_or_be_part_of_a_list():
    for text in "*/60 */24 * */12 */7", "0 0 */100,1-7 * mon":
        assert Cron(text).expression == text


@pytest.mark.parametrize("parse", [Cron, validate_schedule])
@pytest.mark.parametrize("text", ["CRON_TZ=Asia/Tokyo 0 9 * * *", "TZ=UTC @every 5m"])
def test_a_time_zone_prefix_is_refused(parse, text):
    with pytest.raises(InvalidSpec, match="TZ="):
        parse(text)


@pytest.mark.parametrize("days", ["2-6", "2#1", "2L", "2, fri", "02-6/2"])
def test_weekday_numbers_in_a_quartz_expression_are_refused(days):
    with pytest.raises(InvalidSpec, match="2 is 'tue' here, but 'mon' in Quartz"):
        Cron(f"0 0 9 ? * {days}")
    for clear in "mon#2", "fri-sun", "*/2", "0-4", "1-7", "*":
        assert Cron(f"0 0 9 ? * {clear}") == Cron(f"0 0 9 * * {clear}")


def test_restricting_both_day_fields_causes_a_warning():
    for expression in "0 9 1-7 * mon-fri", "0 0 9 13 * 5", "0 9 1-31 * mon":
        with pytest.warns(UserWarning, match="either.*tue#1"):
            Cron(expression)
    with warnings.catch_warnings(action="error"):
        for expression in "0 9 * * tue#1", "0 9 */100,1-7 * tue", "0 9 1 * ?", "@daily":
            Cron(expression)
