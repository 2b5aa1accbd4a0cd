-- The tables as the release 62153cb wrote them, from pg_dump.
CREATE TABLE dead (
    written_at timestamp with time zone DEFAULT now() NOT NULL,
    job text NOT NULL,
    operator text NOT NULL,
    target_table text NOT NULL,
    reason text NOT NULL,
    key text,
    event_time timestamp with time zone,
    record json NOT NULL
);
CREATE TABLE items (
    id integer NOT NULL,
    name text,
    CONSTRAINT items_name_check CHECK ((name <> 'bad'::text))
);
CREATE TABLE weir_markers (
    key text NOT NULL COLLATE pg_catalog."C",
    marker bigint NOT NULL,
    job text NOT NULL,
    updated_at timestamp with time zone NOT NULL
);
INSERT INTO dead (written_at, job, operator, target_table, reason, key, event_time, record) VALUES ('2026-12-27 18:07:23.69191+00', 'job', 'a long id''a long id''a long id''a long id''a long id''a long id''a long id''a long id''a long id''a long id''a long id''a long id''a long id''a long id''a long id''a long id''a long id''a long id''a long id''a long id''a long id''a long id''a long id''a long id''a long id''a long id''a long id''a long id''a long id''a long id''', '"test_wnutkojvmwxw"."items"', 'table "test_wnutkojvmwxw"."items" rejects the row: ERROR: new row for relation "items" violates check constraint "items_name_check" (SQLSTATE 23514): Failing row contains (2, bad)', '2', '1970-01-01 00:00:02+00', '{"id":"2","name":"bad"}');
INSERT INTO dead (written_at, job, operator, target_table, reason, key, event_time, record) VALUES ('2026-12-27 18:07:23.755099+00', 'job', 'a long id''a long id''a long id''a long id''a long id''a long id''a long id''a long id''a long id''a long id''a long id''a long id''a long id''a long id''a long id''a long id''a long id''a long id''a long id''a long id''a long id''a long id''a long id''a long id''a long id''a long id''a long id''a long id''a long id''a long id''', '"test_wnutkojvmwxw"."items"', 'table "test_wnutkojvmwxw"."items" rejects the row: ERROR: new row for relation "items" violates check constraint "items_name_check" (SQLSTATE 23514): Failing row contains (4, bad)', '4', '1970-01-01 00:00:02+00', '{"id":"4","name":"bad"}');
INSERT INTO items (id, name) VALUES (1, 'good');
INSERT INTO items (id, name) VALUES (3, 'good');
INSERT INTO weir_markers (key, marker, job, updated_at) VALUES ('logged.a long id''a long id''a long id''a long id''a long id''a long id''a long id''a long id''a long id''a long id''a long id''a long id''a long id''a long id''a long id''a long id''a long id''a long id''a long id''a long id''a long id''a long id''a long id''a long id''a long id''a long id''a long id''a long id''a long id''a long id''', 1000001, 'job', '2026-12-27 18:07:23.69191+00');
INSERT INTO weir_markers (key, marker, job, updated_at) VALUES ('weir:1:prepared:1:#247daec7bdd2d9f0c2313f7:0:1', 1, 'job', '2026-12-27 18:07:23.755099+00');
ALTER TABLE ONLY items
    ADD CONSTRAINT items_pkey PRIMARY KEY (id);
ALTER TABLE ONLY weir_markers
    ADD CONSTRAINT weir_markers_pkey PRIMARY KEY (key);
