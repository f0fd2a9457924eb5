"""Converts the test tables of cel-go's parser and checker for crates/model/cel/src/specification.rs."""

from pathlib import Path

import go_syntax as go
from data_set import Files, PrepareError, find_files, to_json

Case = dict[str, object]


def convert(checkout: Path) -> tuple[Files, int]:
    """Returns parser-cases.json and checker-cases.json, and the number of cases."""
    files = {}
    case_count = 0
    for package, convert_row in [("parser", parser_case), ("checker", checker_case)]:
        [source] = find_files(checkout, f"{package}/{package}_test.go", "cel-go")
        try:
            cases = [convert_row(row) for row in go.table(source.read_bytes(), "testInfo")]
        except KeyError as error:
            raise PrepareError(f"{source}: a case lacks the field {error}") from error
        except ValueError as error:
            raise PrepareError(f"{source}: {error}") from error

        accepted = [case for case in cases if "err" not in case]
        rejected = [case for case in cases if "err" in case]
        files[f"{package}-cases.json"] = to_json({"pos": accepted, "neg": rejected})
        case_count += len(cases)
    return files, case_count


def parser_case(row: go.Fields) -> Case:
    case: Case = {"in": go.string(row["I"]), "opts": False}
    if "Opts" in row:
        # The test recognizes the options by their first line of source.
        case["opts"] = f"Opts: {go.text(row['Opts'])},".splitlines()[0]
    if error := optional_string(row, "E"):
        case["err"] = error
    return case


def checker_case(row: go.Fields) -> Case:
    environment = own_environment(row)
    declarations = go.elements(environment["idents"]) if "idents" in environment else []
    case: Case = {
        "in": go.string(row["in"]),
        "container": optional_string(row, "container"),
        "env": [[go.string(name), one_line(go.text(ty))] for name, ty in map(go.arguments, declarations)],
        "hasfn": "functions" in environment,
    }
    if error := optional_string(row, "err"):
        case["err"] = error
    elif "outType" in row:
        case["outType"] = one_line(go.text(row["outType"]))
    return case


def own_environment(row: go.Fields) -> go.Fields:
    """Declarations of a case. The test itself declares the variables of cel-go's default environment."""
    if "env" not in row or go.text(row["env"]) == 'testEnvs(t)["default"]':
        return {}
    return go.fields(row["env"])


def optional_string(row: go.Fields, field: str) -> str:
    return go.string(row[field]) if field in row else ""


def one_line(code: str) -> str:
    """Go expression without line breaks and trailing commas."""
    return " ".join(code.split()).replace("( ", "(").replace(", )", ")")
