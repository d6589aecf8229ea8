-- Waking consumers: NOTIFY at commit, with an empty payload, where somebody asked for it.
--
-- PostgreSQL lets commits that notify through one at a time, in the whole server. So whoever listens holds an advisory lock,
-- shared, and a call that finds it free sends nothing.

-- The lock's key. There are 1024 for all queues, so that no session fills the server's table of locks; queues that share one
-- share the cost of wakes and nothing else.
CREATE OR REPLACE FUNCTION alkstore._wake_key(queue text) RETURNS bigint
LANGUAGE sql IMMUTABLE
AS $$ SELECT 7021796452614000 + (hashtext(queue) & 1023) $$;

CREATE OR REPLACE FUNCTION alkstore._channel(queue text) RETURNS text
LANGUAGE sql STABLE
AS $$
  SELECT CASE
    WHEN octet_length(queue) <= 63 THEN queue
    -- NOTIFY refuses longer channels and LISTEN cuts them silently.
    ELSE 'alkstore_' || left(encode(sha256(convert_to(queue, 'UTF8')), 'hex'), 48)
  END
$$;

-- The lock is busy for no longer than a call takes to look, unless a stranger holds it: hence the timeout.
CREATE OR REPLACE FUNCTION alkstore.wake_channel(queue text) RETURNS text
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET lock_timeout = '1s'
AS $$
BEGIN
  PERFORM pg_advisory_lock_shared(alkstore._wake_key(wake_channel.queue));
  PERFORM set_config('alkstore._listens', 'on', false);  -- to this session its own lock looks free
  RETURN alkstore._channel(wake_channel.queue);
END $$;
COMMENT ON FUNCTION alkstore.wake_channel(text) IS
'The channel to LISTEN on for wakes of a queue: its name, or a prefix and a hash when the name has more than 63 bytes.
Asks for wakes as well, until this session ends: nobody is notified of a queue for which nobody asked. Call it in the session that
listens. A wake is a hint that a claim may find something; keep polling at a long interval as well.';

CREATE OR REPLACE FUNCTION alkstore.mute(queue text) RETURNS boolean
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
  RETURN pg_advisory_unlock_shared(alkstore._wake_key(mute.queue));
END $$;
COMMENT ON FUNCTION alkstore.mute(text) IS
'Takes back one call of wake_channel that this session made for the queue. False when there is none left.';

CREATE OR REPLACE FUNCTION alkstore._notify(queue text) RETURNS text
LANGUAGE plpgsql VOLATILE
AS $$
BEGIN
  -- A full notification queue fails the commit. A wake-up is only a hint, so it is skipped before that can happen.
  IF lower(coalesce(current_setting('alkstore.notify', true), '')) NOT IN ('off', 'false', 'no', '0')
    AND pg_notification_queue_usage() < 0.9
  THEN
    PERFORM pg_notify(alkstore._channel(queue), '');
  END IF;
  RETURN queue;
END $$;

-- To be called after the row is written, when the transaction has its id: who begins to listen looks out for those under way.
-- Gives the name back, to be assigned, as the checks of names do. The lock is taken and given back in one expression, which
-- nothing can interrupt.
CREATE OR REPLACE FUNCTION alkstore._wake(queue text) RETURNS text
LANGUAGE sql VOLATILE
AS $$
  SELECT CASE
    WHEN current_setting('alkstore._listens', true) = 'on'
      OR NOT (pg_try_advisory_lock(alkstore._wake_key(queue)) AND pg_advisory_unlock(alkstore._wake_key(queue)))
    THEN alkstore._notify(queue)
    ELSE queue
  END
$$;
