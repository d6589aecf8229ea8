"""Run steps that depend on each other, in waves.

    python graph.py
    alkstore worker graph:app

A wave is a batch of the steps whose dependencies are done, and its parent starts the next wave.

- A step waits for the whole previous wave, including slow steps that it does not need.
- A step that dies stops the whole graph when its wave ends. To resume, revive the step, then its
  `run_wave` job, and then `finish`. A cancelled step cannot be revived, so start a new graph of the
  remaining steps.
- The graph is fixed when it starts, and each wave's parent stores all of it in its payload.
- Steps get no results from each other, so pass data through your own tables.
"""

from graphlib import TopologicalSorter

from alkstore.tasks import App

app = App("app.db")


@app.task
def run_step(name: str) -> None: ...  # do the step's work here


@app.task
def run_wave(needs: dict[str, list[str]], done: list[str]) -> None:
    wave = [name for name in needs if name not in done and set(needs[name]) <= set(done)]
    if wave:
        steps = (run_step.prepare(name) for name in wave)
        app.continue_with([run_wave.after(steps).prepare(needs, done + wave)])


@app.task
def finish() -> None:
    """Stands for the whole graph, because each `run_wave` job ends when it has started its wave."""


def start_graph(needs: dict[str, list[str]]) -> int:
    """Start a graph that maps each step's name to the steps that it needs.

    Returns an ID for `finish.get_status()` and `finish.cancel_batch()`.
    """
    names = TopologicalSorter(needs).static_order()  # raises CycleError if there is a cycle
    first_wave = run_wave.prepare({name: needs.get(name, []) for name in names}, [])
    return finish.after([first_wave]).enqueue()


if __name__ == "__main__":
    start_graph({"test": ["build"], "docs": ["build"], "publish": ["test", "docs"]})
