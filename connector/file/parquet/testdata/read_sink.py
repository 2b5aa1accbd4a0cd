"""Reads the directory that TestInteropSinkOutput has written, with DuckDB and pyarrow."""

import datetime
import decimal
import sys

import duckdb
import pyarrow.dataset as ds

AT = datetime.datetime(2026, 3, 1, 12, 0, 5, 123456, datetime.timezone.utc)
FULL = dict(
    ID=1, text="Müller", Small=-8, Big=2**64 - 1, Real=1.5, Flag=True, Maybe=0, Bytes=b"\xff", Fixed=b"\1\2", At=AT, Nanos=AT,
    Day=datetime.date(2026, 3, 1), Price=decimal.Decimal("-19.99"), Tags=["a", ""], Plain=[-1, 2],
    Items=[dict(Name="x", At=AT), dict(Name="y", At=None)], Item=dict(Name="z", At=AT), Counts=[("k", -1)], Names=[(-3, "v")], year=1970,
)
EMPTY = dict(ID=2, text="", Maybe=None, Nanos=None, Tags=[], Plain=[], Items=[], Item=None, Counts=[], Names=[])

duckdb.sql("set timezone = 'UTC'")
for reader, table in dict(
    pyarrow=ds.dataset(sys.argv[1], partitioning="hive").to_table(),
    duckdb=duckdb.sql(f"select * from read_parquet('{sys.argv[1]}/**/*.parquet', hive_partitioning = true)").to_arrow_table(),
).items():
    rows = sorted(table.to_pylist(), key=lambda row: row["ID"])
    assert rows[:4] == [FULL] * 4, (reader, rows[0])
    assert [{name: row[name] for name in EMPTY} for row in rows[4:]] == [EMPTY] * 4, (reader, rows[4:])
