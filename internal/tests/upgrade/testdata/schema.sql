-- The sources.
CREATE TABLE orders (id bigint PRIMARY KEY, cents bigint NOT NULL, refund jsonb);
CREATE TABLE products (id bigint PRIMARY KEY, stock jsonb NOT NULL, cost bigint NOT NULL);
-- 95935b5f requires this for columns that may have large values.
ALTER TABLE orders REPLICA IDENTITY FULL;
ALTER TABLE products REPLICA IDENTITY FULL;

-- The destinations of streams.
CREATE TABLE progress (n bigint NOT NULL);
CREATE TABLE lines (line text NOT NULL);

-- The destinations of tables. Their deletions are part of the output, so that a row cannot vanish and return unnoticed.
CREATE TABLE deletions (destination text NOT NULL, id bigint NOT NULL);
CREATE FUNCTION record_deletion() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
	INSERT INTO deletions VALUES (TG_TABLE_NAME, OLD.id);
	RETURN NULL;
END $$;
DO $$
DECLARE
	name text;
BEGIN
	FOR name IN SELECT base || suffix FROM unnest(ARRAY['unrefunded', 'stock', 'renewals', 'expiries', 'discounts']) base, unnest(ARRAY['', '_sums']) suffix LOOP
		EXECUTE format('CREATE TABLE %I (id bigint PRIMARY KEY, amount bigint NOT NULL)', name);
		EXECUTE format('CREATE TRIGGER deletion AFTER DELETE ON %I FOR EACH ROW EXECUTE FUNCTION record_deletion()', name);
	END LOOP;
END $$;
