# [key-task] A call that has waited for a key refuses it if another task's job has committed, and takes it after a rollback.

setup { CALL reset(); }

session a
step a_begin { BEGIN; }
step a_unique { SELECT alkstore.enqueue('q', json_build_object('task', 'a'), unique_key => 'k'); }
step a_once { SELECT added FROM alkstore.enqueue_once('q', 'k', json_build_object('task', 'a')); }
step a_commit { COMMIT; }
step a_rollback { ROLLBACK; }

session b
step b_unique { SELECT alkstore.enqueue('q', json_build_object('task', 'b'), unique_key => 'k') IS NOT NULL AS added; }
step b_debounce { SELECT alkstore.debounce('q', 'k', json_build_object('task', 'b'), 5); }
step b_once { SELECT added FROM alkstore.enqueue_once('q', 'k', json_build_object('task', 'b')); }

permutation a_begin a_unique b_unique a_commit
permutation a_begin a_unique b_debounce a_commit
permutation a_begin a_once b_once a_commit
permutation a_begin a_unique b_unique a_rollback
