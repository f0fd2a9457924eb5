"""Sets of test data, and how they are written. Nothing here replaces or removes an existing file."""

import json
import os
import tempfile
from dataclasses import dataclass
from pathlib import Path

# Contents of the files in a directory, by relative path.
Files = dict[str, bytes]


class PrepareError(Exception):
    """Failure that the user can fix. It is printed without a traceback."""


@dataclass(frozen=True)
class DataSet:
    """File or directory that a test finds with `pintle_skip::external_data(name)`."""

    name: str
    content: bytes | Files
    summary: str


def write_sets(output: Path, sets: list[DataSet]) -> None:
    """Writes the missing sets. If an existing set has other content, fails before it writes anything."""
    existing = [data for data in sets if os.path.lexists(output / data.name)]
    conflicts = [data.name for data in existing if read_content(output / data.name) != data.content]
    if conflicts:
        raise PrepareError(
            f"{output} already has other content in: {', '.join(conflicts)}\n"
            "Nothing was written. Move that away, or choose another output directory."
        )

    for data in sets:
        if data in existing:
            print(f"unchanged  {data.name}: {data.summary}")
        else:
            write_content(output / data.name, data.content)
            print(f"wrote      {data.name}: {data.summary}")


def write_content(path: Path, content: bytes | Files) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    # A set appears whole or not at all, because the tests could pass on a part of it.
    with tempfile.TemporaryDirectory(dir=path.parent, prefix=".prepare-") as temporary:
        staged = Path(temporary, path.name)
        if isinstance(content, bytes):
            staged.write_bytes(content)
        else:
            for name, data in content.items():
                (staged / name).parent.mkdir(parents=True, exist_ok=True)
                (staged / name).write_bytes(data)
        staged.rename(path)


def read_content(path: Path) -> bytes | Files:
    if not path.is_dir():
        return path.read_bytes()
    return {str(file.relative_to(path)): file.read_bytes() for file in path.rglob("*") if file.is_file()}


def find_files(checkout: Path, pattern: str, project: str) -> list[Path]:
    """Files of a checkout that match a glob pattern, sorted. Fails if there are none."""
    if not checkout.is_dir():
        raise PrepareError(f"{checkout} is not a directory; expected a checkout of {project}")
    files = sorted(checkout.glob(pattern))
    if not files:
        raise PrepareError(f"{checkout} has no {pattern}; expected a checkout of {project}")
    return files


def to_json(document: object) -> bytes:
    """JSON with sorted keys: the order of a protobuf map differs from run to run."""
    return json.dumps(document, indent=1, sort_keys=True, allow_nan=False).encode() + b"\n"
