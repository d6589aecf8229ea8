# [exactly-once] [save-offset] [trim] Two readers share a consumer name while the stream is trimmed. Each event takes effect
# once, and a call waits only for a transaction that has saved an offset for the same consumer.

setup { CALL reset(); SELECT alkstore.subscribe('s', 'c'); SELECT alkstore.publish_batch('s', '[1, 2]'); }

session one
step begin    { BEGIN; }
step save     { SELECT alkstore.save_offset('s', 'c', 3, 0); }
step commit   { COMMIT; }
step rollback { ROLLBACK; }

session two
step save2    { SELECT alkstore.save_offset('s', 'c', 2, 0); }
step read2    { SELECT payload FROM alkstore.read_stream('s', 'c'); }
step sub2     { SELECT alkstore.subscribe('s', 'c'); }

session trimmer
step begin3   { BEGIN; }
step trim     { SELECT alkstore.trim_stream('s'); }
step commit3  { COMMIT; }

permutation begin save save2 commit read2
permutation begin save save2 rollback read2
permutation begin save read2 sub2 commit read2
# A trim uses committed offsets only, and does not block reading, saving or subscribing.
permutation begin save trim commit trim read2
permutation save begin3 trim read2 save2 sub2 commit3
