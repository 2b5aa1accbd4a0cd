"""Reads the output of TestRealSparkReadsPortableOutput with Spark's default settings for files."""
import json
import os
import sys

from pyspark.sql import SparkSession

os.chdir(sys.argv[1])
os.environ.update(SPARK_LOCAL_IP="127.0.0.1", LC_ALL="C.UTF-8", TZ="UTC")
spark = SparkSession.builder.master("local[1]").config("spark.ui.enabled", "false").getOrCreate()
spark.sparkContext.setLogLevel("OFF")

AT, ZERO = "2026-03-01 12:00:05.123456", "0001-01-01 00:00:00.000000"
ID, NIL = "6ba7b810-9dad-11d1-80b4-00c04fd430c8", "00000000-0000-0000-0000-000000000000"
as_json = "to_json(struct(*), map('timestampFormat', 'yyyy-MM-dd HH:mm:ss.SSSSSS'))"
rows = [json.loads(row[0]) for row in spark.read.parquet("types").selectExpr(as_json).collect()]
inner = [row.pop("Row") for row in rows]
full = dict(Time=AT, MayTime=AT, Times=[AT, ZERO], Stamp=AT, Millis="2026-03-01 12:00:05.000000", Nested=[dict(Untagged=AT)],
            Tagged=ID, Typed=ID, Optional=ID, MayID=ID, IDs=[ID, NIL], Kind="a")
empty = dict(Time=ZERO, Times=[], Stamp=ZERO, Millis=ZERO, Nested=[], Tagged=NIL, Typed=NIL, IDs=[], Kind="")
assert rows == [full, empty] * 4, rows[:2]
want = dict(text="Müller", Small=-8, Big=2**64 - 1, Real=1.5, Flag=True, Maybe=0, Bytes="/w==", Fixed="AQI=", At=AT, Nanos=AT,
            Day="2026-03-01", Price=-19.99, Tags=["a", ""], Plain=[-1, 2], Items=[dict(Name="x", At=AT), dict(Name="y")],
            Item=dict(Name="z", At=AT), Counts={"k": -1}, Names={"-3": "v"})
assert {name: inner[0].get(name) for name in want} == want and "Nanos" not in inner[1], inner[:2]

for kind in "parquet", "json":
    places = spark.read.format(kind).load(kind).collect()
    assert len(places) == 7 and all(p.city == (p.Name or None) for p in places), places

for name, cause in dict(nanoseconds="PARQUET_TYPE_ILLEGAL", uuid="PARQUET_TYPE_ILLEGAL", empty="EMPTY_PARTITION_COLUMN_VALUE").items():
    try:
        spark.read.parquet(name).collect()
    except Exception as error:
        assert cause in str(error), error
    else:
        sys.exit(f"Spark reads the directory {name}, so the sink's warning is out of date")
spark.stop()
