"""Writes one table as CSV files into a directory, with pandas, pyarrow and DuckDB."""
import datetime as dt
import decimal
import sys

import duckdb
import pyarrow as pa
import pyarrow.csv

out = sys.argv[1]
instants = [dt.datetime(2026, 3, 1, 12, 0, 5, 123456), dt.datetime(1969, 7, 20, 20, 17)]
table = pa.table({
    "text": ['Müller; "a", b\nc', "世界"],
    "big_int": [2**63 - 1, -(2**63)],
    "unsigned": pa.array([2**64 - 1, 0], pa.uint64()),
    "maybe_int": [7, None],
    "real": [1.5e-7, float("-inf")],
    "maybe_real": [None, 0.1],
    "price": [decimal.Decimal("19.99"), decimal.Decimal("-0.50")],
    "flag": [True, False],
    "day": [t.date() for t in instants],
    "naive": pa.array(instants, pa.timestamp("ns")),
    "utc": pa.array(instants, pa.timestamp("us", "UTC")),
    "zoned": pa.array(instants, pa.timestamp("us", "+05:30")),
    "maybe_time": pa.array([None, instants[1]], pa.timestamp("s")),
})

frame = table.to_pandas()
for suffix in ["", ".gz", ".bz2"]:
    frame.to_csv(f"{out}/pandas.csv{suffix}")
frame.to_csv(f"{out}/pandas-excel.csv", sep=";", encoding="utf-8-sig", lineterminator="\r\n", index=False)
frame.to_csv(f"{out}/pandas-utf16.csv", sep="\t", encoding="utf-16", index=False)

pyarrow.csv.write_csv(table, f"{out}/pyarrow.csv")
for codec in ["gzip", "zstd", "bz2"]:
    with pa.CompressedOutputStream(f"{out}/pyarrow-{codec}", codec) as stream:
        pyarrow.csv.write_csv(table, stream)

db = duckdb.connect()
db.register("source", table)
db.execute("SET TimeZone = 'America/St_Johns'")
for name, options in {"duckdb.csv": "", "duckdb-bar.csv": ", DELIMITER '|'", "duckdb.csv.zst": ", COMPRESSION zstd"}.items():
    db.execute(f"COPY source TO '{out}/{name}' (FORMAT csv{options})")
