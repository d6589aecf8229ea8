"""A Django site with the dashboard at /ops/jobs/. It prints a link that logs a superuser in."""

import sys
from urllib.parse import urlsplit

import django
from django.conf import settings
from django.core.management import call_command
from django.core.servers.basehttp import run
from django.core.wsgi import get_wsgi_application
from django.shortcuts import redirect
from django.urls import include, path

urlpatterns = []


def log_in(request):
    from django.contrib import auth

    auth.login(request, auth.get_user_model().objects.create_superuser("ada"))
    return redirect("/ops/jobs/")


def database_settings(target):
    if not target.startswith("postgresql:"):
        return {"ENGINE": "django.db.backends.sqlite3", "NAME": target}
    url = urlsplit(target)
    server = {"HOST": url.hostname, "PORT": url.port, "USER": url.username}
    return {"ENGINE": "django.db.backends.postgresql", "NAME": url.path[1:], **server}


def main(target):
    contrib = ("admin", "auth", "contenttypes", "sessions")
    settings.configure(
        SECRET_KEY="secret",
        ROOT_URLCONF=__name__,
        ALLOWED_HOSTS=["127.0.0.1"],
        DATABASES={"default": database_settings(target)},
        INSTALLED_APPS=["alkstore.django", *(f"django.contrib.{name}" for name in contrib)],
        MIDDLEWARE=[
            "django.contrib.sessions.middleware.SessionMiddleware",
            "django.middleware.csrf.CsrfViewMiddleware",
            "django.contrib.auth.middleware.AuthenticationMiddleware",
        ],
        LOGGING_CONFIG=None,
    )
    django.setup()
    call_command("migrate", verbosity=0)
    urlpatterns.extend([path("login", log_in), path("ops/jobs/", include("alkstore.django.urls"))])

    def announce(port):
        print(f"http://127.0.0.1:{port}/login", flush=True)

    run("127.0.0.1", 0, get_wsgi_application(), threading=True, on_bind=announce)


if __name__ == "__main__":
    main(sys.argv[1])
