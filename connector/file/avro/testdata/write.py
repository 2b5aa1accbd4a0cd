"""Writes CODEC.avro with fastavro into a directory, and CODEC.json with what it reads back."""
import base64
import datetime as dt
import io
import json
import sys
import uuid
from decimal import Decimal

import fastavro
import zstandard

UTC = dt.timezone.utc


def logical(kind, name, **more):
    return {"type": kind, "logicalType": name, **more}


PLACE = {"type": "record", "name": "Place", "fields": [{"name": "city_name", "type": "string"}]}
# Each column has a type and two values.
COLUMNS = {
    "flag": ("boolean", True, False),
    "small": ("int", -2**31, 2**31 - 1),
    "large": ("long", -2**63, 2**63 - 1),
    "single": ("float", 1.5, -0.25),
    "double": ("double", 0.1, -1e300),
    "text": ("string", "Grüße 🌊", ""),
    "raw": ("bytes", b"\x00\xff", b""),
    "fixed": ({"type": "fixed", "name": "F", "size": 2}, b"ab", b"\x00\x00"),
    "kind": ({"type": "enum", "name": "K", "symbols": ["A", "B"]}, "B", "A"),
    "maybe": (["null", "long"], None, 0),
    "either": (["null", "string", "double"], "a", 2.5),
    "list": ({"type": "array", "items": ["null", "string"]}, ["a", None], []),
    "places": ({"type": "map", "values": PLACE}, {"x": {"city_name": "Ulm"}}, {}),
    "home": (["null", "Place"], {"city_name": "Bonn"}, None),
    "day": (logical("int", "date"), dt.date(1, 1, 1), dt.date(9999, 12, 31)),
    "millis": (logical("long", "timestamp-millis"), dt.datetime(1969, 12, 31, 23, 59, 59, 1000, UTC), dt.datetime(2024, 2, 29, tzinfo=UTC)),
    "micros": (["null", logical("long", "timestamp-micros")], dt.datetime(9999, 12, 31, 1, 2, 3, 4, UTC), None),
    "local": (logical("long", "local-timestamp-micros"), dt.datetime(2024, 3, 1, 12), dt.datetime(1900, 1, 1)),
    "clock": (logical("int", "time-millis"), dt.time(23, 59, 59, 999000), dt.time()),
    "fine": (logical("long", "time-micros"), dt.time(1, 2, 3, 4), dt.time()),
    "price": (logical("bytes", "decimal", precision=38, scale=2), Decimal("19.99"), Decimal("-12345678901234567890123.45")),
    "rate": (logical("fixed", "decimal", precision=9, scale=3, size=4) | {"name": "D"}, Decimal("-0.001"), Decimal("5.000")),
    "id": (logical("string", "uuid"), uuid.UUID(int=1), uuid.UUID(int=2**127)),
}


def plain(v):
    """Returns a value in the form in which Go's encoding/json reads it."""
    if isinstance(v, dt.datetime):
        return v.replace(tzinfo=v.tzinfo or UTC).isoformat()
    if isinstance(v, dt.date):
        return v.isoformat() + "T00:00:00Z"
    if isinstance(v, dt.time):
        return (((v.hour * 60 + v.minute) * 60 + v.second) * 10**6 + v.microsecond) * 1000
    if isinstance(v, bytes):
        return base64.b64encode(v).decode()
    return str(v)


def write_zstandard(out, block, _level):
    fastavro.schemaless_writer(out, "bytes", zstandard.compress(block))


def read_zstandard(source):
    return io.BytesIO(zstandard.decompress(fastavro.schemaless_reader(source, "bytes")))


# Before Python 3.14, fastavro's own Zstandard codec needs a further package.
if sys.version_info < (3, 14):
    fastavro.write._write.BLOCK_WRITERS["zstandard"] = write_zstandard
    fastavro.read.BLOCK_READERS["zstandard"] = read_zstandard

schema = {"type": "record", "name": "my-db.Row", "fields": [{"name": n, "type": c[0]} for n, c in COLUMNS.items()]}
schema["fields"][4]["default"] = float("nan")
rows = [{n: c[1 + i % 2] for n, c in COLUMNS.items()} for i in range(100)]
for codec in sys.argv[2:]:
    path = f"{sys.argv[1]}/{codec}"
    with open(path + ".avro", "wb") as f:
        fastavro.writer(f, schema, rows, codec=codec, sync_interval=2000)
    with open(path + ".avro", "rb") as f, open(path + ".json", "w") as out:
        json.dump(list(fastavro.reader(f)), out, default=plain)
