CREATE TABLE stock (
    product  text    PRIMARY KEY,
    quantity integer NOT NULL CONSTRAINT in_stock CHECK (quantity >= 0)
);
INSERT INTO stock VALUES ('tea', 100), ('coffee', 100), ('teapot', 5);

CREATE TABLE orders (
    id      integer PRIMARY KEY,
    product text    NOT NULL REFERENCES stock
);

-- Debezium's event router expects these column names.
CREATE TABLE outbox (
    id            uuid  PRIMARY KEY DEFAULT gen_random_uuid(),
    aggregatetype text  NOT NULL, -- selects the topic
    aggregateid   text  NOT NULL, -- becomes the key
    type          text  NOT NULL, -- becomes a header
    payload       jsonb NOT NULL  -- becomes the value
);
