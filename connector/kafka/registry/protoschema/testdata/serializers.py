"""Reads Weir's records with Confluent's deserializers and writes them with its serializers.

Usage: serializers.py protobuf|json REGISTRY_URL, with JSON on standard input and output.
"""

import base64
import json
import sys

from confluent_kafka.schema_registry import SchemaRegistryClient, header_schema_id_serializer, topic_subject_name_strategy
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pool, message_factory, text_format

CONF = {"subject.name.strategy": topic_subject_name_strategy}


def topic(name):
    return SerializationContext(name, MessageField.VALUE)


def protobuf(client, request):
    pool = descriptor_pool.DescriptorPool()
    for file in request["files"]:
        pool.AddSerializedFile(base64.b64decode(file))
    written = {}
    for name, record in request["records"].items():
        cls = message_factory.GetMessageClass(pool.FindMessageTypeByName(name))
        want = text_format.Parse(request["contents"][name], cls())
        # Without a context the deserializer looks the schema up by its id alone.
        got = ProtobufDeserializer(cls, CONF, client)(base64.b64decode(record), None)
        assert got == want, (name, got, want)
        record = ProtobufSerializer(cls, client, CONF)(want, topic("python-" + name))
        written[name] = base64.b64encode(record).decode()
        # The fake registry returns a GUID only for a look-up, which a new client has not cached.
        context = SerializationContext("python-" + name, MessageField.VALUE, {})
        conf = {**CONF, "schema.id.serializer": header_schema_id_serializer, "auto.register.schemas": False}
        record = ProtobufSerializer(cls, SchemaRegistryClient({"url": sys.argv[2]}), conf)(want, context)
        written[name + " value"] = base64.b64encode(record).decode()
        written[name + " header"] = base64.b64encode(context.headers["__value_schema_id"]).decode()
    return written


def json_schema(client, record):
    value = JSONDeserializer(None, schema_registry_client=client, conf=CONF)(base64.b64decode(record), topic("go"))
    assert (value["by"], value["id"], value["amount"], value["sent"]) == ("ä", "7", 19.99, 1709296200123), value
    value["at"] = "2024-03-01 12:30:00"
    schema = {"title": "Payment", "type": "object", "properties": {name: {} for name in value}}
    record = JSONSerializer(json.dumps(schema), client, conf=CONF)(value, topic("python"))
    return base64.b64encode(record).decode()


run = {"protobuf": protobuf, "json": json_schema}[sys.argv[1]]
json.dump(run(SchemaRegistryClient({"url": sys.argv[2]}), json.load(sys.stdin)), sys.stdout)
