"""Reads the record in argument 2 and writes one, with Confluent's Avro serializers.

Argument 1 is the URL of the registry. Records are in hexadecimal.
"""
import datetime as dt
import json
import sys
from decimal import Decimal

from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.serialization import MessageField, SerializationContext

SCHEMA = {"type": "record", "name": "Sale", "namespace": "shop", "fields": [
    {"name": "sale_id", "type": "string"},
    {"name": "at", "type": {"type": "long", "logicalType": "timestamp-micros"}},
    {"name": "price", "type": {"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2}},
    {"name": "note", "type": ["null", "string"]},
    {"name": "counts", "type": {"type": "map", "values": {"type": "array", "items": "long"}}},
]}
SALE = {
    "sale_id": "Grüße",
    "at": dt.datetime(2024, 2, 29, 12, 0, 0, 5, dt.timezone.utc),
    "price": Decimal("19.99"),
    "note": None,
    "counts": {"a": [1, -2**40]},
}

client = SchemaRegistryClient({"url": sys.argv[1]})
got = AvroDeserializer(client)(bytes.fromhex(sys.argv[2]), SerializationContext("go", MessageField.VALUE))
if got != SALE:
    sys.exit(f"got {got}, want {SALE}")
print(AvroSerializer(client, json.dumps(SCHEMA))(SALE, SerializationContext("python", MessageField.VALUE)).hex())
