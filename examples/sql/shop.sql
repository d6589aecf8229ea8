-- The tables and functions of the shop, which install.sql loads.

CREATE TABLE shop.stock (
  item text PRIMARY KEY,
  quantity int NOT NULL CONSTRAINT enough_stock CHECK (quantity >= 0)
);
INSERT INTO shop.stock VALUES ('tea', 100);

CREATE TABLE shop.orders (
  id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
  customer_id bigint NOT NULL,
  item text NOT NULL REFERENCES shop.stock,
  quantity int NOT NULL CHECK (quantity > 0),
  status text NOT NULL DEFAULT 'new' CHECK (status IN ('new', 'needs approval', 'confirmed', 'timed out'))
);

CREATE TABLE shop.reports (
  created_at timestamptz NOT NULL DEFAULT now(),
  confirmed_orders bigint NOT NULL
);

-- Each customer is a tenant, so that one customer's backlog does not delay the others.
CREATE FUNCTION shop.enqueue_order() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path = ''
AS $$
BEGIN
  PERFORM alkstore.enqueue(
    'orders/tenant=' || NEW.customer_id, json_build_object('task', 'reserve', 'order', NEW.id),
    max_attempts => 20);  -- about six hours of retries
  RETURN NULL;
END $$;
REVOKE EXECUTE ON FUNCTION shop.enqueue_order FROM PUBLIC;

CREATE TRIGGER enqueue_order AFTER INSERT ON shop.orders FOR EACH ROW EXECUTE FUNCTION shop.enqueue_order();

-- The handler of the queue `orders`. Its changes commit together with the job's ack.
CREATE FUNCTION shop.process(payload json, queue text) RETURNS void
LANGUAGE plpgsql
AS $$
DECLARE
  o shop.orders;
BEGIN
  IF payload ->> 'task' = 'report' THEN
    INSERT INTO shop.reports (confirmed_orders) SELECT count(*) FROM shop.orders WHERE status = 'confirmed';
    RETURN;
  END IF;

  SELECT * INTO STRICT o FROM shop.orders WHERE id = (payload ->> 'order')::bigint FOR NO KEY UPDATE;
  CASE payload ->> 'task'
  WHEN 'reserve' THEN
    -- Without enough stock, this raises an error, and the job is retried.
    UPDATE shop.stock SET quantity = quantity - o.quantity WHERE item = o.item;
    IF o.quantity < 10 THEN
      o.status := 'confirmed';
    ELSE
      o.status := 'needs approval';
      PERFORM alkstore.enqueue(
        queue, json_build_object('task', 'decide', 'order', o.id, 'approved', false),
        unique_key => 'approve ' || o.id, delay_s => 86400, max_attempts => 20);
    END IF;
  WHEN 'decide' THEN
    IF (payload ->> 'approved')::boolean THEN
      o.status := 'confirmed';
    ELSE
      UPDATE shop.stock SET quantity = quantity + o.quantity WHERE item = o.item;
      o.status := 'timed out';
    END IF;
  ELSE
    RAISE 'unknown task: %', payload ->> 'task';
  END CASE;
  UPDATE shop.orders SET status = o.status WHERE id = o.id;
END $$;

-- Returns false if the order is not waiting for an approval, and NULL if it does not exist.
CREATE FUNCTION shop.approve(order_id bigint) RETURNS boolean
LANGUAGE sql SECURITY DEFINER SET search_path = ''
AS $$
  SELECT alkstore.replace_job(
    'orders/tenant=' || customer_id, 'approve ' || id,
    json_build_object('task', 'decide', 'order', id, 'approved', true), delay_s => 0)
  FROM shop.orders WHERE id = order_id
$$;
REVOKE EXECUTE ON FUNCTION shop.approve FROM PUBLIC;

SELECT alkstore.schedule('shop report', '@every 1h', 'orders', '{"task": "report"}', unique_key => 'report');
