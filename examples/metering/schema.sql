-- Amounts are in millionths of the currency unit.

CREATE TABLE hourly_meters (
    customer text        NOT NULL,
    starts   timestamptz NOT NULL,
    ends     timestamptz NOT NULL,
    units    bigint      NOT NULL,
    users    bigint      NOT NULL,
    largest  bigint      NOT NULL,
    PRIMARY KEY (customer, starts, ends)
);

CREATE TABLE period_meters (LIKE hourly_meters INCLUDING ALL);

CREATE TABLE invoice_lines (
    customer text        NOT NULL,
    starts   timestamptz NOT NULL,
    ends     timestamptz NOT NULL,
    kind     text        NOT NULL,
    amount   bigint      NOT NULL
);

CREATE TABLE alerts (
    customer text   NOT NULL,
    prepaid  bigint NOT NULL,
    spent    bigint NOT NULL
);

CREATE TABLE unbilled (
    id     text NOT NULL,
    reason text NOT NULL
);
