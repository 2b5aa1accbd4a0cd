CREATE TABLE hourly_usage (
    customer text        NOT NULL,
    hour     timestamptz NOT NULL,
    units    bigint      NOT NULL,
    PRIMARY KEY (customer, hour)
);
