"""The `consume()` loops, the scheduler loop, and the parts that they share with `Worker`.

This package is below the classes that users hold, and never imports `worker`.

Start with `claimers`, which creates the other parts and sends the claims. `queue_state`, `tenants`,
`cooldown` and `rotation` decide whose turn it is. They make no call and read no clock.
"""
