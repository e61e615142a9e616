CREATE TABLE items (id int PRIMARY KEY, price int NOT NULL, stock int NOT NULL CHECK (stock >= 0));
INSERT INTO items SELECT id, 100 + id, 1000000 FROM generate_series(0, 4) id;

-- An order is for one piece. The client chooses its ID, so that it can repeat the request.
CREATE TABLE orders (id bigint PRIMARY KEY, item int NOT NULL REFERENCES items);

-- Orders that the worker has yet to finish.
CREATE TABLE outbox (order_id bigint PRIMARY KEY REFERENCES orders, position bigserial);

-- Invoices are numbered from 1, without gaps.
CREATE TABLE invoices (
    number bigint PRIMARY KEY,
    order_id bigint NOT NULL UNIQUE REFERENCES orders,
    issued timestamptz NOT NULL
);

-- The books of the payment provider, which share no transaction with the other tables.
CREATE TABLE payments (idempotency_key text PRIMARY KEY, order_id bigint NOT NULL, amount int NOT NULL);
