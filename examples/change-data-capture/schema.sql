CREATE TABLE products (
    id          integer PRIMARY KEY,
    name        text    NOT NULL,
    price_cents integer NOT NULL
);

-- These rows are older than the connector, so only its snapshot can find them.
INSERT INTO products SELECT id, 'product ' || id, 100 * id FROM generate_series(1, 100) AS id;
