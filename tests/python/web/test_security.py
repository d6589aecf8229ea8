"""The dashboard's login link, CSRF protection and security headers."""

import re
from pathlib import Path

import pytest
from starlette.applications import Starlette
from starlette.responses import PlainTextResponse
from starlette.routing import Route
from starlette.types import ASGIApp

import alkstore
from alkstore import web
from alkstore.web.middleware import LoginLinkMiddleware
from tests.python.helpers.html import client


@pytest.fixture
def page(sqlite_path: Path) -> ASGIApp:
    alkstore.install(sqlite_path)
    return web.app(sqlite_path, behind_login=True, write=True)


def test_only_same_origin_requests_can_act(page: ASGIApp) -> None:
    for headers, status in [
        ({"sec-fetch-site": "same-origin"}, 303),
        ({"sec-fetch-site": "same-site"}, 403),
        ({"sec-fetch-site": "cross-site", "origin": "http://testserver"}, 403),
        ({"sec-fetch-site": "none"}, 403),
        # Over plain HTTP, browsers send Sec-Fetch-Site only to localhost.
        ({"origin": "http://testserver"}, 303),
        ({"origin": "http://evil.example"}, 403),
        ({"origin": "null"}, 403),
        ({"origin": "http://["}, 403),
        ({"origin": "", "host": ""}, 403),
        ({}, 403),
    ]:
        assert client(page).post("/pause?queue=q", headers=headers).status_code == status, headers


def test_headers_forbid_external_resources_and_framing(page: ASGIApp) -> None:
    for path, kept in (("/", "no-store"), ("/static/style.css", None)):
        headers = client(page).get(path).headers
        policy = dict(part.split(" ", 1) for part in headers["content-security-policy"].split("; "))
        assert policy == {
            "default-src": "'none'",
            "frame-ancestors": "'none'",
            "base-uri": "'none'",
            **dict.fromkeys(
                ("style-src", "script-src", "img-src", "connect-src", "form-action"), "'self'"
            ),
        }
        assert headers["referrer-policy"] == "same-origin"
        assert headers["x-content-type-options"] == "nosniff"
        assert headers.get("cache-control") == kept


# -- alkstore web ---------------------------------------------------------------------------------


@pytest.fixture
def links() -> list[str]:
    """The login links that have been printed."""
    return []


@pytest.fixture
def door(links: list[str]) -> ASGIApp:
    inside = Starlette(routes=[Route("/{path:path}", lambda request: PlainTextResponse("inside"))])
    return LoginLinkMiddleware(inside, "http://127.0.0.1:1", links.append)


def test_a_login_link_works_for_only_one_browser(door: ASGIApp, links: list[str]) -> None:
    [link] = links
    browser = client(door, "http://127.0.0.1:1")
    assert browser.get("/").status_code == 401
    opened = browser.get(link)
    assert (opened.status_code, opened.headers["refresh"]) == (200, "0; url=./")
    cookie = opened.headers["set-cookie"]
    assert re.fullmatch(r"alkstore-\w+=[\w-]{43}; HttpOnly; SameSite=strict", cookie)
    assert browser.get("/").text == "inside"
    assert browser.get(link).headers["location"] == "./"  # this removes the token from the URL

    another = client(door, "http://127.0.0.1:1")
    assert another.get(link).status_code == 401
    assert len(links) == 2  # a new link was printed
    assert another.get(link).status_code == 401
    assert len(links) == 2
    assert another.get(links[1]).status_code == 200
    assert another.get("/").text == browser.get("/").text == "inside"


def test_the_cookie_is_secure_for_an_https_link(page: ASGIApp, links: list[str]) -> None:
    browser = client(LoginLinkMiddleware(page, "https://dashboard.example", links.append))
    assert browser.get(links[0]).headers["set-cookie"].endswith("; Secure")


@pytest.mark.parametrize("given", ["", "x", "ä", "%00"])
def test_a_wrong_token_or_cookie(door: ASGIApp, links: list[str], given: str) -> None:
    browser = client(door, "http://127.0.0.1:1")
    assert browser.get(f"/?token={given}").status_code == 401
    [name] = re.findall(
        r"alkstore-\w+", client(door, "http://127.0.0.1:1").get(links[0]).headers["set-cookie"]
    )
    assert browser.get("/", headers={"cookie": f"{name}=x{given}".encode()}).status_code == 401


@pytest.mark.parametrize(
    ("name", "status"),
    [("127.0.0.1:1", 401), ("localhost:9", 401), ("evil.example:1", 400), ("evil.example", 400)],
)
def test_an_unknown_host_header_is_refused(door: ASGIApp, name: str, status: int) -> None:
    """This prevents DNS rebinding attacks."""
    assert client(door, f"http://{name}").get("/").status_code == status


def test_the_login_link_works_on_an_ipv6_address(page: ASGIApp, links: list[str]) -> None:
    browser = client(LoginLinkMiddleware(page, "http://[::1]:8760", links.append))
    link = links[0].removeprefix("http://[::1]:8760")
    assert browser.get(link, headers={"host": "[::2]:8760"}).status_code == 400
    assert browser.get(link, headers={"host": "[::1]:8760"}).status_code == 200


# -- alkstore.web.app -----------------------------------------------------------------------------


def test_a_mounted_dashboard_needs_a_login(sqlite_path: Path) -> None:
    for options in ({}, {"password": None}, {"behind_login": "False"}):
        with pytest.raises(alkstore.InvalidOption, match="or behind_login=True if"):
            web.app(sqlite_path, **options)
    for options in ({"password": ""}, {"password": b"x"}, {"password": "", "behind_login": True}):
        with pytest.raises(alkstore.InvalidOption, match="non-empty string"):
            web.app(sqlite_path, **options)


@pytest.mark.parametrize("behind_login", [False, True])
def test_a_password_is_checked(sqlite_path: Path, behind_login: bool) -> None:
    alkstore.install(sqlite_path)
    password = "pä:ss"
    browser = client(web.app(sqlite_path, password=password, behind_login=behind_login))
    logins = [None, ("admin", "pä"), ("ada", password), ("admin", password)]
    assert [browser.get("/", auth=login).status_code for login in logins] == [401, 401, 401, 200]
