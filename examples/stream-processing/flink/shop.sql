-- The shop's queries in Flink SQL. main.py fills in the brokers and the grace period.

CREATE TABLE order_events (
    order_id INT, customer STRING, product STRING, quantity BIGINT, price BIGINT,
    ts TIMESTAMP(3) METADATA FROM 'timestamp',
    WATERMARK FOR ts AS ts - INTERVAL '$grace' SECOND
) WITH (
    'connector' = 'kafka', 'topic' = 'orders', 'properties.bootstrap.servers' = '$brokers',
    'scan.startup.mode' = 'earliest-offset', 'scan.watermark.emit.strategy' = 'on-event', 'format' = 'json'
);

CREATE TABLE payment_events (
    order_id INT, customer STRING, amount BIGINT,
    ts TIMESTAMP(3) METADATA FROM 'timestamp',
    WATERMARK FOR ts AS ts - INTERVAL '$grace' SECOND
) WITH (
    'connector' = 'kafka', 'topic' = 'payments', 'properties.bootstrap.servers' = '$brokers',
    'scan.startup.mode' = 'earliest-offset', 'scan.watermark.emit.strategy' = 'on-event', 'format' = 'json'
);

-- Flink's default transaction timeout of one hour is above the broker's transaction.max.timeout.ms.
CREATE TABLE results (label STRING PRIMARY KEY NOT ENFORCED, amount STRING) WITH (
    'connector' = 'upsert-kafka', 'topic' = 'results.flink', 'properties.bootstrap.servers' = '$brokers',
    'key.format' = 'raw', 'value.format' = 'raw', 'value.fields-include' = 'EXCEPT_KEY',
    'sink.delivery-guarantee' = 'exactly-once', 'sink.transactional-id-prefix' = 'flink',
    'properties.transaction.timeout.ms' = '900000'
);

-- Heartbeats have no customer.
CREATE VIEW orders AS SELECT * FROM order_events WHERE customer IS NOT NULL;
CREATE VIEW payments AS SELECT * FROM payment_events WHERE customer IS NOT NULL;
CREATE VIEW ordered AS SELECT customer, SUM(quantity * price) AS debit FROM orders GROUP BY customer;
CREATE VIEW paid AS SELECT customer, SUM(amount) AS credit FROM payments GROUP BY customer;

CREATE VIEW windows (name, customer, since, till, amount) AS
SELECT 'tumbling-window', customer, window_start, window_end, COUNT(*)
FROM TUMBLE(TABLE orders, DESCRIPTOR(ts), INTERVAL '1' MINUTE)
GROUP BY customer, window_start, window_end
UNION ALL
SELECT 'hopping-window', customer, window_start, window_end, COUNT(*)
FROM HOP(TABLE orders, DESCRIPTOR(ts), INTERVAL '30' SECOND, INTERVAL '1' MINUTE)
GROUP BY customer, window_start, window_end
UNION ALL
SELECT 'sliding-window', customer, CAST(ts AS TIMESTAMP(3)) - INTERVAL '1' MINUTE, CAST(ts AS TIMESTAMP(3)),
    COUNT(*) OVER (PARTITION BY customer ORDER BY ts RANGE INTERVAL '1' MINUTE PRECEDING)
FROM orders
UNION ALL
-- Flink counts the gap as part of a session, and Kafka Streams does not.
SELECT 'session-window', customer, window_start, window_end - INTERVAL '30' SECOND, COUNT(*)
FROM SESSION(TABLE orders PARTITION BY customer, DESCRIPTOR(ts), INTERVAL '30' SECOND)
GROUP BY customer, window_start, window_end;

CREATE VIEW answers (name, item, amount) AS
SELECT 'filter', CAST(order_id AS STRING), quantity FROM orders WHERE quantity >= 4
UNION ALL
SELECT 'transform', CAST(order_id AS STRING), quantity * price FROM orders
UNION ALL
SELECT 'aggregate', product, SUM(quantity) FROM orders GROUP BY product
UNION ALL
SELECT 'inner-join', customer, debit - credit FROM ordered JOIN paid USING (customer)
UNION ALL
SELECT 'left-join', customer, debit - COALESCE(credit, 0) FROM ordered LEFT JOIN paid USING (customer)
UNION ALL
SELECT 'outer-join', customer, COALESCE(debit, 0) - COALESCE(credit, 0) FROM ordered FULL JOIN paid USING (customer)
UNION ALL
SELECT 'windowed-join', CAST(o.order_id AS STRING), p.amount FROM orders o JOIN payments p
ON o.order_id = p.order_id AND p.ts BETWEEN o.ts - INTERVAL '1' MINUTE AND o.ts + INTERVAL '1' MINUTE
UNION ALL
SELECT name, customer || ' ' || DATE_FORMAT(since, 'HH:mm:ss') || '-' || DATE_FORMAT(till, 'HH:mm:ss'), amount
FROM windows
UNION ALL
SELECT 'global-window', 'shop', SUM(quantity * price) FROM orders;

INSERT INTO results SELECT name || ' ' || item, CAST(amount AS STRING) FROM answers ON CONFLICT DO DEDUPLICATE;
