"""A Django project that serves the dashboard. test_permissions.py runs it as a script."""

import json
import re
import sys
from io import StringIO
from unittest.mock import patch
from urllib.parse import parse_qs, urlsplit

import django
from asgiref.sync import async_to_sync
from django.conf import settings
from django.core.exceptions import ImproperlyConfigured
from django.core.management import call_command
from django.test import AsyncClient, Client, override_settings
from django.urls import include, path

DATABASE, ALIAS, AUTH = sys.argv[1:]
SAME_ORIGIN = {"sec-fetch-site": "same-origin"}
urlpatterns = []


def configure():
    database = json.loads(DATABASE) | {"ATOMIC_REQUESTS": True}
    contrib = ("admin", "auth", "contenttypes", "sessions") if AUTH == "with auth" else ()
    settings.configure(
        SECRET_KEY="secret",
        ROOT_URLCONF=__name__,
        ALLOWED_HOSTS=["testserver", "public.example"],
        STATIC_URL="static/",
        DATABASES={"default": database | {"NAME": database["NAME"] + "-default"}, ALIAS: database},
        ALKSTORE_DATABASE=ALIAS,
        INSTALLED_APPS=["alkstore.django", *(f"django.contrib.{name}" for name in contrib)],
        TEMPLATES=[
            {
                "BACKEND": "django.template.backends.django.DjangoTemplates",
                "APP_DIRS": True,
                "OPTIONS": {"context_processors": ["django.contrib.auth.context_processors.auth"]},
            }
        ],
        MIDDLEWARE=[
            "django.contrib.sessions.middleware.SessionMiddleware",
            "django.middleware.csrf.CsrfViewMiddleware",
            "django.contrib.auth.middleware.AuthenticationMiddleware",
        ],
    )
    django.setup()


def manage(*arguments):
    output = StringIO()
    call_command(*arguments, stdout=output)
    return output.getvalue()


def queue():
    from alkstore.django import store

    return store.queue("q")


def login(name, *codenames, client=Client, **flags):
    from django.contrib.auth.models import Permission, User

    user = User.objects.create(username=name, **{"is_staff": True} | flags)
    user.user_permissions.set(Permission.objects.get(codename=code) for code in codenames)
    browser = client(enforce_csrf_checks=True)
    browser.force_login(user)
    return browser


def access(browser):
    """Return the status of a job's page, what it shows, and the status of a cancellation."""
    from alkstore.web.selection import job_reference

    job_id = queue().enqueue("private")
    page = browser.get(f"/jobs/job?queue=q&id={job_id}")
    form = {"job": job_reference({"queue": "q", "job_id": job_id}), "once": job_id}
    cancel = browser.post("/jobs/cancel", form, headers=SAME_ORIGIN)
    assert (queue().get_job(job_id) is None) == (cancel.status_code == 303)
    shown = [text for text in ("private", "action=cancel") if text in page.text]
    return page.status_code, shown, cancel.status_code


FULL_ACCESS = (200, ["private", "action=cancel"], 303)


def management_commands_work():
    assert manage("makemigrations", "--check", "--dry-run") == "No changes detected\n"
    assert json.loads(manage("dumpdata", "alkstore")) == []
    assert json.loads(manage("dumpdata", "alkstore", "--all")) == []
    assert '"alkstore.dashboard"' not in manage("dumpdata", "--natural-foreign")
    manage("flush", "--no-input")


def permissions_outlast_cleanups_and_appear_in_the_admin():
    manage("remove_stale_contenttypes", "--no-input", "--include-stale-apps")
    form = login("admin", is_superuser=True).get("/admin/auth/group/add/").text
    assert form.count("Alkstore | dashboard | ") == 2
    assert "Can view queues, jobs and payloads" in form


def the_admin_and_the_dashboard_link_to_each_other():
    entry = "/admin/alkstore/dashboard/"
    viewer, editor = login("linked", "view_dashboard"), login("unlinked")
    assert f'href="{entry}"' in viewer.get("/admin/").text
    assert viewer.get(entry)["location"] == "/jobs/"
    assert 'href="/admin/"' in viewer.get("/jobs/").text
    assert entry not in editor.get("/admin/").text
    with override_settings(ALKSTORE_DASHBOARD_ALL_STAFF=True):
        assert entry in editor.get("/admin/").text
    with override_settings(ROOT_URLCONF=tuple(urlpatterns[:1])):
        assert entry not in viewer.get("/admin/").text


def only_an_operator_controls_schedules():
    from alkstore.django import store

    store.schedule("s", "@every 1s", "scheduled", 1)
    form = dict.fromkeys(("scheduled_for", "warned_of"), "2020-01-31T07:30+01:00")
    for codename, status in (("view_dashboard", 403), ("change_dashboard", 303)):
        browser = login(codename, codename)
        assert ("pause-schedule?" in browser.get("/jobs/schedules").text) == (status == 303)
        for action in ("pause-schedule", "resume-schedule", "trigger-run"):
            answer = browser.post(f"/jobs/{action}?schedule=s", form, headers=SAME_ORIGIN)
            assert answer.status_code == status
            assert ("took=1" in answer.get("location", "")) == (status == 303)


def only_an_operator_ends_claims():
    from alkstore.django import store

    store.queue("claimed").enqueue(1)
    store.queue("claimed").claim_one("gone")
    for codename, status in (("view_dashboard", 403), ("change_dashboard", 303)):
        browser = login(f"claims_{codename}", codename)
        assert ("action=end-claims" in browser.get("/jobs/workers").text) == (status == 303)
        question = browser.get("/jobs/confirm?action=end-claims&worker=gone").text
        form = dict(re.findall(r'name="(claims|once)" value="(.*?)"', question))
        answer = browser.post("/jobs/end-claims?worker=gone", form, headers=SAME_ORIGIN)
        assert answer.status_code == status
        assert bool(store.queue("claimed").claim_one("next")) == (status == 303)


def an_action_after_an_expired_session_says_that_nothing_was_changed():
    browser = login("expired", "change_dashboard")
    session = browser.cookies.pop("sessionid").value
    login_url = browser.post("/jobs/pause?queue=q", headers=SAME_ORIGIN)["location"]
    browser.cookies["sessionid"] = session
    page = browser.get(parse_qs(urlsplit(login_url).query)["next"][0]).text
    assert "Nothing was changed. Your login may have expired" in page
    assert '<a class="button" href="./">Go back</a>' in page


def each_user_has_the_access_that_was_granted():
    assert access(login("root", is_superuser=True)) == FULL_ACCESS
    assert access(login("operator", "change_dashboard")) == FULL_ACCESS
    assert access(login("viewer", "view_dashboard")) == (200, ["private"], 403)
    assert access(login("editor")) == (403, [], 403)
    assert access(login("customer", "change_dashboard", is_staff=False)) == (302, [], 302)
    assert access(Client()) == (302, [], 302)


def the_403_page_names_the_permission_and_the_setting():
    browser = login("newcomer")
    for response, name in ((browser.get("/jobs/"), "view"), (browser.post("/jobs/x"), "change")):
        assert f"alkstore.{name}_dashboard" in response.text
        assert "ALKSTORE_DASHBOARD_ALL_STAFF = True" in response.text


def the_setting_admits_all_staff():
    browser = login("colleague")
    with override_settings(ALKSTORE_DASHBOARD_ALL_STAFF=True):
        assert access(browser) == FULL_ACCESS
        assert access(login("visitor", is_staff=False)) == (302, [], 302)
    with override_settings(ALKSTORE_DASHBOARD_ALL_STAFF="False"):
        try:
            browser.get("/jobs/")
        except ImproperlyConfigured as error:
            message = str(error)
    assert message.startswith("ALKSTORE_DASHBOARD_ALL_STAFF is 'False'")


def a_setting_hides_payloads():
    root, viewer = login("discreet", is_superuser=True), login("support", "view_dashboard")
    with override_settings(ALKSTORE_DASHBOARD_PAYLOADS=False):
        assert access(root) == (200, ["action=cancel"], 303)
        assert access(viewer) == (200, [], 403)
        assert "private" not in viewer.get("/jobs/jobs?queue=q").text
    assert "private" in viewer.get("/jobs/jobs?queue=q").text


def proxy_settings_apply():
    browser = login("remote", "change_dashboard")
    headers = {"x-forwarded-host": "public.example", "origin": "http://public.example"}
    assert browser.post("/jobs/resume?queue=q", headers=headers).status_code == 403
    with override_settings(USE_X_FORWARDED_HOST=True, FORCE_SCRIPT_NAME="/shop"):
        assert browser.post("/jobs/resume?queue=q", headers=headers).status_code == 303
        assert browser.get("/jobs/workers/").headers["location"] == "../workers"
        for url in ("tasks", "task?queue=q&task=a", "batches", "static/charts.css"):
            assert browser.get(f"/jobs/{url}").status_code == 200


def read_post(get_response):
    def middleware(request):
        assert request.POST["note"] == "é &"
        return get_response(request)

    return middleware


def request_bodies_reach_the_dashboard():
    from a2wsgi import ASGIMiddleware
    from starlette.requests import Request
    from starlette.responses import Response

    async def echo(scope, receive, send):
        request = Request(scope, receive)
        response = Response(await request.body(), media_type=request.headers["content-type"])
        await response(scope, receive, send)

    form_type = "application/x-www-form-urlencoded"
    fields, encoded = {"job": [1, 2], "note": "é &"}, "job=1&job=2&note=%C3%A9+%26"
    bridge = patch("alkstore.django.urls._dashboard", return_value=ASGIMiddleware(echo))
    for extra in ([], [f"{__name__}.read_post"]):
        with bridge, override_settings(MIDDLEWARE=[*settings.MIDDLEWARE, *extra]):
            wsgi = login(f"wsgi{len(extra)}", "change_dashboard")
            asgi = login(f"asgi{len(extra)}", "change_dashboard", client=AsyncClient)
            for post in (wsgi.post, async_to_sync(asgi.post)):
                for response in (post("/jobs/x", encoded, form_type), post("/jobs/x", fields)):
                    assert (response["content-type"], response.text) == (form_type, encoded)


def actions_work_under_asgi():
    browser = login("async", "change_dashboard", client=AsyncClient)
    response = async_to_sync(browser.post)("/jobs/pause?queue=q", headers=SAME_ORIGIN)
    assert response.status_code == 303
    assert queue().resume()


configure()
for alias in settings.DATABASES:
    manage("migrate", "--database", alias)
print("case: management_commands_work", flush=True)
management_commands_work()
if AUTH == "with auth":
    from django.contrib import admin

    urlpatterns += [path("admin/", admin.site.urls), path("jobs/", include("alkstore.django.urls"))]
    for case in (
        permissions_outlast_cleanups_and_appear_in_the_admin,
        the_admin_and_the_dashboard_link_to_each_other,
        each_user_has_the_access_that_was_granted,
        the_403_page_names_the_permission_and_the_setting,
        the_setting_admits_all_staff,
        a_setting_hides_payloads,
        proxy_settings_apply,
        request_bodies_reach_the_dashboard,
        actions_work_under_asgi,
        only_an_operator_controls_schedules,
        only_an_operator_ends_claims,
        an_action_after_an_expired_session_says_that_nothing_was_changed,
    ):
        print("case:", case.__name__, flush=True)
        case()
print("all cases passed")
