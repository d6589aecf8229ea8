"""The command line. `main(arguments)` runs a command and returns its exit status.

main              the entry point and the top-level parser
commands/         the subcommands
shared_arguments  declaring subcommands and their common arguments
database          opening the database that --url names
queue_names       the QUEUE and --outbox arguments
job_filters       the options that select jobs
typos             warnings about misspelled queue and stream names
timestamps        parsing TIME arguments
payloads          reading one payload
json_lines        reading many payloads with --lines
input_encoding    decoding standard input
output_encoding   encoding standard output
listing           printing rows as a table or as JSON Lines
job_tables        the tables of `alkstore jobs` and `alkstore dead`
progress          the progress indicator of long commands
errors            usage errors and error messages
app_loader        importing the App of `alkstore worker`
shell_handler     the job handler of `alkstore work`
"""

from .main import main, parser

__all__ = ["main", "parser"]

# The function hides the submodule of the same name. Programs written for 0.2.0 to 0.4.1 expect the
# submodule there and call alkstore.cli.main.main(), so the function also has its attributes.
vars(main).update(main=main, parser=parser)
