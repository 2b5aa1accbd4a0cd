"""Reads the directories that TestInteropOutput has written, with DuckDB and pyarrow."""

import glob
import os
import sys

import duckdb
import pyarrow as pa
import pyarrow.csv
import pyarrow.dataset as ds
import pyarrow.json

AT = 1772366405123456
WANT = [
    (-(2**63), 'Müller; "a", b\nc', -0.5, None, True, AT, "a"),
    (2, " 世界 ", 1e-9, -7, False, AT + 3600 * 10**6, "a"),
    (2**63 - 1, "x\ty|z", 3.0, 0, False, AT, "a"),
]

names = os.listdir(sys.argv[1])
for name in names:
    path, extension, csv = os.path.join(sys.argv[1], name), name.removeprefix("out"), ".csv" in name

    got = duckdb.sql(f"""
        select id, text, price, maybe, flag, epoch_us("at"::timestamptz), shop
        from {"read_csv" if csv else "read_json"}('{path}/**/*{extension}', hive_partitioning = true) order by id""").fetchall()
    assert got == WANT, (name, "duckdb", got)

    form = ds.CsvFileFormat(pyarrow.csv.ParseOptions(newlines_in_values=True)) if csv else "json"
    if extension.endswith(".zst"):  # Datasets do not recognize this extension, but the readers of single files do.
        [file] = glob.glob(f"{path}/**/*{extension}", recursive=True)
        table = pyarrow.csv.read_csv(file, parse_options=form.parse_options) if csv else pyarrow.json.read_json(file)
        table = table.append_column("shop", pa.array(["a"] * len(table)))
    else:
        table = ds.dataset(path, format=form, partitioning="hive").to_table()
    table = table.set_column(5, "at", table["at"].cast(pa.timestamp("us", "UTC")).cast(pa.int64()))
    got = [tuple(row.values()) for row in table.to_pylist()]
    assert got == WANT, (name, "pyarrow", got)
print(len(names), "directories")
