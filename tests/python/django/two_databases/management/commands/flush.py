from django.core.management.commands import flush


class Command(flush.Command):
    help = "The project's own flush."
