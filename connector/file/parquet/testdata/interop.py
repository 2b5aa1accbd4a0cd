"""Writes Parquet files into the directory in argv[1], each with a JSON file of
the values that its library reads back."""
import base64
import datetime as dt
import json
import sys
import uuid
from decimal import Decimal
from pathlib import Path

import duckdb
import numpy as np
import pandas as pd
import pyarrow as pa
import pyarrow.parquet as pq

out = Path(sys.argv[1])
ROWS = 300


def plain(v):
    """Returns a value in the form that encoding/json decodes into the test's fields."""
    if v is None or v is pd.NaT or v is pd.NA or isinstance(v, float) and v != v:
        return None
    if isinstance(v, dict):
        return {k: plain(x) for k, x in v.items()}
    if isinstance(v, (list, np.ndarray)):
        return [plain(x) for x in v]
    if isinstance(v, dt.datetime):
        if v.tzinfo:
            v = v.astimezone(dt.timezone.utc).replace(tzinfo=None)
        return v.isoformat() + "Z"
    if isinstance(v, dt.date):
        return v.isoformat() + "T00:00:00Z"
    if isinstance(v, dt.time):
        v = dt.datetime.combine(dt.date.min, v) - dt.datetime.min
    if isinstance(v, dt.timedelta):
        return v // dt.timedelta(microseconds=1) * 1000
    if isinstance(v, Decimal):
        return format(v, "f")
    if isinstance(v, uuid.UUID):
        return str(v)
    if isinstance(v, bytes):
        return base64.b64encode(v).decode()
    return v.item() if isinstance(v, np.generic) else v


def expect(name, rows):
    rows = plain(rows)
    for row in rows:
        if row.get("price") is not None:
            row["price"] = float(row["price"])
    (out / f"{name}.json").write_text(json.dumps(rows))


def column(values, type=None):
    """Repeats values and a null."""
    return pa.array(([*values, None] * ROWS)[:ROWS], type)


noon = dt.datetime(2026, 3, 1, 12, 0, 5, 123000)
table = pa.table({
    "id": pa.array(range(ROWS)),
    "flag": column([True, False, True]),
    "i8": column([-128, 127], pa.int8()),
    "i16": column([-32768, 5], pa.int16()),
    "i32": column([-2**31, 2**31 - 1], pa.int32()),
    "i64": column([-2**63, 2**63 - 1, 0], pa.int64()),
    "u8": column([255], pa.uint8()),
    "u16": column([65535], pa.uint16()),
    "u32": column([2**32 - 1], pa.uint32()),
    "u64": column([2**64 - 1, 1], pa.uint64()),
    "f16": column([np.float16(1.5), np.float16(-0.1), np.float16(6e-8)], pa.float16()),
    "f32": column([0.1, -3e38], pa.float32()),
    "f64": column([0.1, 1e300]),
    "text": column(["", "grüß", "grün", "x" * 3000]),
    "category": column(["a", "b"]).dictionary_encode(),
    "blob": column([b"", b"\xff\x00"]),
    "fixed": column([b"abc", b"abd"], pa.binary(3)),
    "uuid": column([uuid.UUID(int=7**40).bytes], pa.uuid()),
    "json": column(['{"a":1}'], pa.json_()),
    "price": column([Decimal("19.99"), Decimal("-0.50")], pa.decimal128(9, 2)),
    "amount": column([Decimal("-12345678.0001")], pa.decimal128(18, 4)),
    "wide": column([Decimal("-1234567890123456789012345678.0123456789")], pa.decimal128(38, 10)),
    "huge": column([Decimal("9" * 70)], pa.decimal256(76, 0)),
    "day": column([dt.date(1, 1, 2), dt.date(9999, 12, 31)]),
    "millis": column([noon, dt.datetime(1969, 12, 31, 23, 59, 59, 1000)], pa.timestamp("ms")),
    "micros": column([noon, dt.datetime(9999, 12, 31), dt.datetime(1500, 1, 1)], pa.timestamp("us")),
    "nanos": column([1772366405123456789], pa.timestamp("ns")),
    "zoned": column([noon], pa.timestamp("us", "+01:00")),
    "clock": column([noon.time()], pa.time64("us")),
    "clock32": column([noon.time()], pa.time32("ms")),
    "wait": column([dt.timedelta(seconds=90)], pa.duration("s")),
    "waits": column([[dt.timedelta(milliseconds=-5)]], pa.list_(pa.duration("ms"))),
    "nothing": pa.nulls(ROWS),
    "tags": column([["a", None, "b"], []]),
    "matrix": column([[[1, 2], [], None, [3]], []]),
    "counts": column([[("a", 1), ("b", None)], []], pa.map_(pa.string(), pa.int64())),
    "point": column([{"x": 1, "names": ["n"]}, {"x": None, "names": None}]),
    "points": column([[{"x": 1, "names": []}, None, {"x": 2, "names": ["a", "b"]}]]),
})


def arrow(name, table, **options):
    path = out / f"pyarrow-{name}.parquet"
    pq.write_table(table, path, row_group_size=200, data_page_size=200, write_batch_size=150, **options)
    expect(path.stem, pq.read_table(path, coerce_int96_timestamp_unit="us").to_pylist(maps_as_pydicts="strict"))


for compression in ["none", "snappy", "gzip", "brotli", "zstd", "lz4"]:
    arrow(compression, table, compression=compression)
    arrow(compression + "-v2", table, compression=compression, data_page_version="2.0", use_dictionary=False, write_page_checksum=True)
arrow("old", table.drop_columns("nanos"), version="1.0", use_deprecated_int96_timestamps=True, use_compliant_nested_type=False)
arrow("integer-decimals", table, store_decimal_as_integer=True)
arrow("delta", table, use_dictionary=False, column_encoding={
    **dict.fromkeys(["id", "i32", "i64", "u32", "micros"], "DELTA_BINARY_PACKED"),
    **dict.fromkeys(["f16", "f32", "f64", "u64", "wide"], "BYTE_STREAM_SPLIT"),
    "text": "DELTA_BYTE_ARRAY", "fixed": "DELTA_BYTE_ARRAY", "blob": "DELTA_LENGTH_BYTE_ARRAY", "flag": "RLE"})
arrow("empty", table.slice(0, 0))
with pq.ParquetWriter(out / "pyarrow-empty-group.parquet", table.schema) as writer:
    for part in [table.slice(0, 2), table.slice(0, 0), table.slice(2, 2)]:
        writer.write_table(part)
expect("pyarrow-empty-group", pq.read_table(out / "pyarrow-empty-group.parquet").to_pylist(maps_as_pydicts="strict"))

frame = pd.DataFrame({
    "id": [1, 2, 3],
    "i64": pd.array([1, None, -3], "Int64"),
    "flag": [True, False, True],
    "f64": [0.5, np.nan, 2],
    "text": ["a", None, "b/c d"],
    "category": pd.Categorical(["x=1", "y/z", "y/z"]),
    "nanos": pd.to_datetime(["2026-03-01 12:00:05.123456789", None, "1700-01-01 00:00:00.000000000"]),
    "zoned": pd.to_datetime([noon, None, noon]).tz_localize("+02:00"),
    "wait": pd.to_timedelta(["90s", None, "1d"]),
    "price": [Decimal("19.99"), None, Decimal("-0.5")],
    "tags": [["a"], [], None],
})
for name, data, options in [("default", frame, {}), ("empty", frame[:0], {}), ("hive", frame, {"partition_cols": ["category"]})]:
    data.to_parquet(out / f"pandas-{name}.parquet", **options)
    expect(f"pandas-{name}", pd.read_parquet(out / f"pandas-{name}.parquet").to_dict("records"))

db = duckdb.connect()
db.register("source", table.drop_columns(["f16", "huge", "nanos", "zoned", "nothing", "waits"]))
query = """select * replace (category::enum('a', 'b') as category, if(id % 2 = 0, text, text || id) as text) from source"""
for name, options in {
    **{c: f"compression {c}" for c in ["uncompressed", "snappy", "gzip", "brotli", "zstd", "lz4"]},
    "v2": "parquet_version v2, dictionary_size_limit 1",
    "hive": "partition_by (category, i8)",
}.items():
    path = out / f"duckdb-{name}.parquet"
    db.execute(f"copy ({query}) to '{path}' (format parquet, {options})")
    result = db.execute("select * from read_parquet(?)", [f"{path}/**/*.parquet" if path.is_dir() else str(path)])
    names = [d[0] for d in result.description]
    expect(path.stem, [dict(zip(names, row)) for row in result.fetchall()])
