"""Reads Weir's records with Confluent's deserializers and writes them with its serializers.

Usage: serializers.py protobuf|json|several REGISTRY_URL, with JSON on standard input and output.
"""

import base64
import datetime
import json
import sys

from confluent_kafka.schema_registry import SchemaRegistryClient, header_schema_id_serializer, topic_subject_name_strategy
from confluent_kafka.schema_registry import record_subject_name_strategy, topic_record_subject_name_strategy
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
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


def several_in_avro(client, conf, records, read, write):
    names = ["bank.Deposited", "bank.Withdrawn", "bank.Refunded"]
    at = datetime.datetime(2024, 3, 1, 12, 30, 0, 123000, datetime.timezone.utc)
    value = {"ID": "7f3a9c2e-1b4d", "Account": "DE02120300000000202051", "Currency": "EUR", "Cents": 1999, "At": at}
    types = {"Cents": "long", "At": {"type": "long", "logicalType": "timestamp-millis"}}
    fields = [{"name": name, "type": types.get(name, "string")} for name in sorted(value)]
    schemas = {name: {"type": "record", "name": name, "fields": fields} for name in sorted(names)}
    for name, record in zip(names, records, strict=True):
        assert client.get_versions(conf["subject.name.strategy"](read, name))
        if conf == CONF:  # One subject has a union.
            schema, want = list(schemas.values()), (name, value)
        else:
            schema, want = schemas[name], value
        # The reader's schema accepts only a record of its name.
        got = AvroDeserializer(client, json.dumps(schema), return_record_name=True, conf=conf)(record, read)
        assert got == want, (got, want)
        yield AvroSerializer(client, json.dumps(schema), conf=conf)(want, write)


class StoredFormatClient(SchemaRegistryClient):
    """Fetches a schema as it was registered. Apicurio fails to serialize a descriptor that is serialized already."""

    def get_schema(self, schema_id, subject_name=None, fmt=None):
        return super().get_schema(schema_id, subject_name)


def several_in_protobuf(client, conf, records, read, write):
    contents = {"weir.test.Trip": {"name": "a"}, "weir.test.Stop": {"name": "a"}, "weir.test.Ticket": {"owner": "ann"}}
    for (name, fields), record in zip(contents.items(), records, strict=True):
        assert client.get_versions(conf["subject.name.strategy"](read, name))
        cls = message_factory.GetMessageClass(descriptor_pool.Default().FindMessageTypeByName(name))
        got = ProtobufDeserializer(cls, conf, StoredFormatClient({"url": sys.argv[2]}))(record, None)
        assert got == cls(**fields), (name, got)
        own = ProtobufSerializer(cls, client, conf)(got, write)
        assert own[5:] == record[5:], (own, record)  # The message indexes name the type.
        yield own


def several(client, request):
    for file in request["files"]:
        descriptor_pool.Default().AddSerializedFile(base64.b64decode(file))
    strategies = {
        "topic": topic_subject_name_strategy,
        "record": record_subject_name_strategy,
        "topic-record": topic_record_subject_name_strategy,
    }
    written = {}
    for kind, copy in {"avro": several_in_avro, "protobuf": several_in_protobuf}.items():
        read, write = topic(f"{request['topic']}-{kind}"), topic(f"{request['topic']}-python-{kind}")
        for name, strategy in strategies.items():
            records = map(base64.b64decode, request[f"{kind} {name}"])
            copies = copy(client, {"subject.name.strategy": strategy}, records, read, write)
            written[f"{kind} {name}"] = [base64.b64encode(record).decode() for record in copies]
    return written


run = {"protobuf": protobuf, "json": json_schema, "several": several}[sys.argv[1]]
json.dump(run(SchemaRegistryClient({"url": sys.argv[2]}), json.load(sys.stdin)), sys.stdout)
