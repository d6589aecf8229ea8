"""The names and payload keys to which alkstore gives a meaning.

They are stored in databases, and read by SQL and by other releases, so no value may ever change.
docs/reference/reserved-names.md lists them for users.
"""

RESERVED_PREFIX = "__alkstore_"  # of queues, schedules, locks and SQLite's private objects

# Queues
TENANT_MARK = "/tenant="
NOTICE_TENANT = "__alkstore_notices"  # the database exempts it from limits per tenant
OUTBOX_PREFIX = "__alkstore_outbox_"
STREAM_PREFIX = "__alkstore_stream_"  # in wake-up notifications
SHARED_LIMIT_PREFIX = "__alkstore_shared_"
PLAIN_LIMIT_PREFIX = "__alkstore_plain_"
ANY_QUEUE = "__alkstore_any"
# Receives the notices of dead jobs if a Django project has receivers of task_finished, but no
# on_dead hook.
SIGNAL_QUEUE = "django_signals"

# Serial keys
DEBOUNCE_PREFIX = "debounce="
OVERLAP_PREFIX = "overlap="  # starts the keys of a task with overlap=False

# Locks
SCHEDULER_LOCK = "__alkstore_scheduler"
APP_LOCK_PREFIX = "alkstore-app:"
ACTION_LOCK_PREFIX = "alkstore-action:"
CONSUMER_LOCK_PREFIX = "stream:"
HASHED_CONSUMER_LOCK_PREFIX = "stream#"

# The starts of payloads
DECLARATION_START = '{"periodic":'  # a periodic task's schedule
KEYED_START = '{"scheduled_task":'  # a schedule that was made at run time
NOTICE_START = '{"queue":"'

# The keys of a task's payload
TASK_KEY = "task"
ARGS_KEY = "args"
KWARGS_KEY = "kwargs"
HINTS_KEY = "hints"
METADATA_KEY = "metadata"
TRACE_KEY = "trace"  # within the metadata
TIMEOUT_KEY = "timeout_s"
EXPLICIT_ATTEMPTS_KEY = "explicit_attempts"
SCHEDULED_FOR_KEY = "scheduled_for"
FROM_HOOK_KEY = "from_hook"
BACKEND_KEY = "backend"

# The keys of a notice's payload, with the types of their values
NOTICE_KEYS = {"queue": str, "job_id": int, "last_error": str, "died_at": int}
