"""Runs the real dispatchers, notifiers and SQL in virtual time. See tests/README.md.

__main__      the command line
scenario      what a seed chooses: queues, consumers and faults
cases         hand-written scenarios with their own assertions
simulation    one run: starts the consumers and the workload, and writes the trace
consumers     workers and consume() loops, and their network
workload      the producers and the operator
checks        what must hold in every run
databases     a new database for each run, on the virtual clock
loop          virtual time, with greenlets as threads
replacements  everything that is replaced in the package
"""
