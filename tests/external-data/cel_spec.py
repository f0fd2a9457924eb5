"""Converts the tests of the CEL specification from protobuf's text format to its JSON."""

# The linters run outside the venv.
# mypy: disable-error-code="import-not-found,import-untyped"

import re
import subprocess
import sys
import tempfile
from pathlib import Path

from data_set import Files, PrepareError, find_files, to_json
from google.protobuf import json_format, message_factory, text_format
from google.protobuf.descriptor_pb2 import FileDescriptorSet
from google.protobuf.descriptor_pool import DescriptorPool

TEST_FILE_MESSAGE = "cel.expr.conformance.test.SimpleTestFile"


def convert(checkout: Path) -> tuple[Files, int]:
    """Returns AREA.json for each area, and the number of tests."""
    sources = find_files(checkout, "tests/simple/testdata/*.textproto", "cel-spec")
    pool = read_schemas(checkout)
    try:
        test_file = message_factory.GetMessageClass(pool.FindMessageTypeByName(TEST_FILE_MESSAGE))
    except KeyError as error:
        raise PrepareError(f"{checkout} does not define {TEST_FILE_MESSAGE}; check its version") from error

    files = {}
    test_count = 0
    for source in sources:
        try:
            text = unescape_question_marks(source.read_text(encoding="utf-8"))
            message = text_format.Parse(text, test_file(), descriptor_pool=pool)
            document = json_format.MessageToDict(message, preserving_proto_field_name=True, descriptor_pool=pool)
        except (text_format.Error, json_format.Error, ValueError) as error:
            raise PrepareError(f"{source}: {error}") from error
        files[f"{source.stem}.json"] = to_json(document)
        test_count += sum(len(section.test) for section in message.section)
    return files, test_count


def read_schemas(checkout: Path) -> DescriptorPool:
    """Reads the .proto files into descriptors. No code is generated."""
    root = checkout / "proto"
    schemas = [path.relative_to(root) for path in find_files(checkout, "proto/cel/expr/**/*.proto", "cel-spec")]
    with tempfile.NamedTemporaryFile() as output:
        # -P keeps the working directory, which is in the checkout, out of Python's import path.
        protoc = [sys.executable, "-P", "-m", "grpc_tools.protoc"]
        options = ["--proto_path=.", "--include_imports", f"--descriptor_set_out={output.name}"]
        result = subprocess.run([*protoc, *options, *schemas], cwd=root, capture_output=True, text=True, check=False)
        if result.returncode != 0:
            raise PrepareError(f"protoc can't read {root}:\n{result.stderr.strip()}")
        descriptors = FileDescriptorSet.FromString(output.read())

    pool = DescriptorPool()
    for descriptor in descriptors.file:
        pool.Add(descriptor)
    return pool


def unescape_question_marks(text: str) -> str:
    r"""Replaces the escape `\?` with `?`, as the text format demands. Python's parser would keep the backslash."""
    return re.sub(r"\\.", lambda escape: "?" if escape[0] == r"\?" else escape[0], text)
