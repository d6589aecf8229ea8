-- Waking consumers: NOTIFY at commit, with an empty payload, where somebody asked for it.
--
-- PostgreSQL lets commits that notify through one at a time, in the whole server. So whoever listens holds an advisory lock,
-- shared, and a call that finds it free sends nothing. With alkstore.notify = always it notifies regardless, for clients that
-- only run LISTEN.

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
'Returns the channel to `LISTEN` on for the wake-up notifications of `queue`, and requests those notifications until
the session ends. Call it in the session that listens: by default, no notifications are sent for a queue unless a
session has requested them.

The channel is the queue name, or a prefix and a hash if the name is longer than 63 bytes. A notification only means
that a claim may find a job, so keep polling at a long interval as well.

Example:
  SELECT alkstore.wake_channel(''emails'');';

CREATE OR REPLACE FUNCTION alkstore.mute(queue text) RETURNS boolean
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
  RETURN pg_advisory_unlock_shared(alkstore._wake_key(mute.queue));
END $$;
COMMENT ON FUNCTION alkstore.mute(text) IS
'Withdraws one request for wake-up notifications that this session made for `queue` with `wake_channel`. Returns true
if it did, and false if the session has no such request.

Example:
  SELECT alkstore.mute(''emails'');';

-- The default is a row, because ALTER DATABASE … SET needs a superuser, does not reach open sessions and is not in a pg_dump.
CREATE OR REPLACE FUNCTION alkstore.notify_default() RETURNS text
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $$ SELECT coalesce((SELECT 'always' FROM alkstore._setting s WHERE s.name = 'notify_always'), 'on') $$;
COMMENT ON FUNCTION alkstore.notify_default() IS
'Returns the value of the `alkstore.notify` setting for sessions that do not set it: `on` or `always`. See
`set_notify_default`.

Example:
  SELECT alkstore.notify_default();';

CREATE OR REPLACE FUNCTION alkstore.set_notify_default(mode text) RETURNS void
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
  IF lower(mode) = 'always' THEN
    INSERT INTO alkstore._setting (name, value) VALUES ('notify_always', 1) ON CONFLICT DO NOTHING;
  ELSIF mode IS NULL OR lower(mode) = 'on' THEN
    DELETE FROM alkstore._setting s WHERE s.name = 'notify_always';
  ELSE
    RAISE EXCEPTION 'invalid_option: mode must be ''on'' or ''always'''
      USING ERRCODE = 'AK003', HINT = format('The value is %L. To turn off wake-up notifications, use SET alkstore.notify = off.', mode);
  END IF;
END $$;
COMMENT ON FUNCTION alkstore.set_notify_default(text) IS
'Sets the value of the `alkstore.notify` setting for all sessions that do not set it, including open ones.

- `mode`: with `on` (or NULL), a queue''s channel is notified only while a session has requested it with
  `wake_channel`. With `always`, it is always notified, so `LISTEN` alone is enough.

A new installation uses `on`. An installation upgraded from 0.1.0 uses `always`.

Errors: AK003 invalid_option.

Example:
  SELECT alkstore.set_notify_default(''always'');';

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

-- Not part of _wake, because every transaction pays to initialize all of that expression, including branches that it does not take.
CREATE OR REPLACE FUNCTION alkstore._notify_if_always(queue text) RETURNS text
LANGUAGE plpgsql VOLATILE
AS $$
BEGIN
  IF current_setting('alkstore.notify', true) <> '' THEN
    RETURN CASE lower(current_setting('alkstore.notify')) WHEN 'always' THEN alkstore._notify(queue) ELSE queue END;
  END IF;
  PERFORM FROM alkstore._setting s WHERE s.name = 'notify_always';  -- calling notify_default would cost more
  IF FOUND THEN
    RETURN alkstore._notify(queue);
  END IF;
  RETURN queue;
END $$;

-- To be called after the row is written, when the transaction has its id: who begins to listen looks out for those under way.
-- Gives the name back, to be assigned, as the checks of names do. The lock is taken and given back in one expression, which
-- nothing can interrupt. The table of settings is usually empty, and checking its size is much cheaper than a query.
CREATE OR REPLACE FUNCTION alkstore._wake(queue text) RETURNS text
LANGUAGE sql VOLATILE
AS $$
  SELECT CASE
    WHEN current_setting('alkstore._listens', true) = 'on'
      OR NOT (pg_try_advisory_lock(alkstore._wake_key(queue)) AND pg_advisory_unlock(alkstore._wake_key(queue)))
    THEN alkstore._notify(queue)
    WHEN current_setting('alkstore.notify', true) IS NOT NULL OR pg_relation_size('alkstore._setting'::regclass, 'main') > 0
    THEN alkstore._notify_if_always(queue)
    ELSE queue
  END
$$;
