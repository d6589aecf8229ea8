"""Model-based tests: a reference implementation of the contract, compared with both engines.

A state machine draws a random step, such as an enqueue, a claim, a clock change or a rollback. It
applies the step to an in-memory model, and through a driver to each database. It then checks that
the results and all observable state are equal. The database clock is frozen, and moves only when a
step moves it. tests/python/model/test_model.py runs the machine under Hypothesis, which shrinks a
failure to a short sequence of steps.

The model:

    reference       queues and the job life cycle, with batches and the stand-ins of removed jobs
    job             one job and its derived properties
    history         records of attempts, and notices of dead jobs
    limits          the concurrency and rate limits of one queue
    tenants         the names of tenants' queues
    requests        the numbered claims of one instance, for find_claims
    schedules       schedules, with their part of the SQL drivers
    streams         streams, with their part of the SQL drivers

Drivers, which give every implementation the same interface:

    drivers         raw SQL on PostgreSQL and SQLite
    binding_driver  the Python binding

The state machine:

    state_machine   chooses steps; enqueue, clock and transaction steps
    mixed           the profile with every step, and the features that meet on one job
    machine_base    shared state, ID mapping and the step log
    claim_steps     claim, ack, retry, release, fail and heartbeat
    batch_steps     claim_with_capacity, find_claims and settle_batch
    admin_steps     cancel, sweep, revive, discard, pause and resume
    child_steps     add_children, and the ends of parents and children
    limit_steps     set_limit and set_shared_limit
    erasure_steps   erase_tenant and purge_history
    tenant_steps    the limits of a prefix, claims for tenants, and the views of job details
    history_steps   set_history, set_dead_notice, get_history, is_notice and sweeps in batches
    pending_steps   reschedule, set_payload and replace_job
    schedule_steps  define, extend, fire and trigger schedules
    stream_steps    publish, subscribe, read and trim
    comparison      the comparison of jobs, limits, history, children and tenants after every step

Related tools:

    faults          mutations of the SQL that the state machine must detect
    fuzzer          calls every SQL operation with invalid arguments
    __main__        command line for longer, randomized runs
"""
