# [stream-wake] A committed publish notifies the sessions that requested wake-ups, once for each transaction and stream.

setup { CALL reset(); }

session listener
step listen   { LISTEN __alkstore_stream_s; }
step ask      { SELECT alkstore.wake_channel('__alkstore_stream_s'); }
step hear     { SELECT; }
teardown      { DISCARD ALL; }

session publisher
step begin    { BEGIN; }
step publish  { SELECT alkstore.publish('s', '1'); }
step batch    { SELECT alkstore.publish_batch('s', '[2, 3]'); }
step empty    { SELECT alkstore.publish_batch('s', '[]'); }
step elsewhere { SELECT alkstore.publish('t', '1'), alkstore.enqueue('s', '1'); }
step commit   { COMMIT; }
step rollback { ROLLBACK; }

permutation listen publish hear ask publish hear
permutation listen ask begin publish batch hear commit hear
permutation listen ask begin publish rollback hear empty elsewhere hear
