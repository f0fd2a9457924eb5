#!/usr/bin/env python3
"""Runs `prepare` on small checkouts that it makes from testdata/. It needs no files of other projects."""

import json
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from data_set import read_content

HERE = Path(__file__).resolve().parent
TESTDATA = HERE / "testdata"
AREA = "cel-spec/tests/simple/testdata/area.textproto"
PARSER = "cel-go/parser/parser_test.go"
INPUTS = [AREA, PARSER, "cel-go/checker/checker_test.go", "cel-spec/proto/cel/expr/simple.proto"]


class Prepare(unittest.TestCase):
    maxDiff = None

    def setUp(self) -> None:
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.write_kubernetes("kubernetes", "1.36")
        for path in INPUTS:
            self.write(path, (TESTDATA / Path(path).name).read_text(encoding="utf-8"))

    def test_cel_files_are_converted(self) -> None:
        self.assertIn("2 tests in 1 areas, 7 cases of cel-go", self.succeeds())
        for name, expected in json.loads((TESTDATA / "expected.json").read_bytes()).items():
            self.assertEqual(json.loads(self.read(f"out/cel-spec/{name}")), expected)

    def test_fixtures_are_copied(self) -> None:
        self.write_kubernetes("next", "1.37")
        self.assertIn("add --kube-apiserver", self.succeeds("--kubernetes-next=next"))
        self.assertEqual(self.read("out/kubernetes/roundtrip/Pod.pb"), "1.36")
        self.assertEqual(self.read("out/kubernetes/roundtrip-1.37/Pod.pb"), "1.37")
        self.assertEqual(self.read("out/kubernetes/pod-security/restricted/fail/pod.yaml"), "restricted fail")

    def test_a_second_run_changes_nothing(self) -> None:
        self.write("out/kubernetes/notes", "mine")
        self.succeeds()
        self.assertNotIn("wrote", self.succeeds())
        self.assertEqual(self.read("out/kubernetes/notes"), "mine")

    def test_existing_files_are_never_replaced(self) -> None:
        self.write("out/cel-spec/area.json", "mine")
        self.fails("already has other content in: cel-spec")

    def test_wrong_checkouts_are_rejected(self) -> None:
        self.fails("is Kubernetes 1.36; expected 1.37", "--kubernetes-next=kubernetes")
        self.fails("absent is not a directory", "--cel-spec=absent")
        self.fails("cel-spec has no parser/parser_test.go", "--cel-go=cel-spec")

    def test_unreadable_cases_are_not_dropped(self) -> None:
        for rows, message in [
            ("{I: name}", "line 2: expected a string literal, found name"),
            ('{E: "error"}', "a case lacks the field 'I'"),
            ("{I:", "invalid Go syntax"),
            ("", "no table"),
        ]:
            self.write(PARSER, f"package parser\nvar cases = []testInfo{{{rows}}}\n")
            self.fails(f"parser_test.go: {message}")
        self.write(AREA, "unknown: 1")
        self.fails("area.textproto: 1:1")

    def test_wrong_servers_are_rejected(self) -> None:
        self.write("old", "#!/bin/sh\necho Kubernetes v1.35.0\n").chmod(0o755)
        self.write("exits", "#!/bin/sh\necho Kubernetes v1.36.0\n").chmod(0o755)
        self.fails("expected kube-apiserver 1.36", "--kube-apiserver=./old")
        self.fails("./absent is not installed", "--kube-apiserver=./exits", "--etcd=./absent")
        self.fails("its log ends with:\nKubernetes", "--kube-apiserver=./exits", "--etcd=./exits")

    def succeeds(self, *options: str) -> str:
        result = self.prepare(*options)
        self.assertEqual(result.returncode, 0, result.stderr)
        return result.stdout

    def fails(self, message: str, *options: str) -> None:
        before = read_content(self.directory)
        result = self.prepare(*options)
        self.assertEqual(result.returncode, 1)
        self.assertIn(message, result.stderr)
        self.assertNotIn("Traceback", result.stderr)
        self.assertEqual(read_content(self.directory), before)

    def prepare(self, *options: str) -> subprocess.CompletedProcess[str]:
        checkouts = ["--kubernetes=kubernetes", "--cel-spec=cel-spec", "--cel-go=cel-go"]
        command = [sys.executable, str(HERE / "prepare"), *checkouts, *options, "out"]
        return subprocess.run(command, cwd=self.directory, capture_output=True, text=True, check=False)

    def write_kubernetes(self, checkout: str, version: str) -> None:
        staging = f"{checkout}/staging/src/k8s.io"
        self.write(f"{staging}/component-base/version/base.go", f'DefaultKubeBinaryVersion = "{version}"')
        for extension in ["json", "yaml", "pb"]:
            self.write(f"{staging}/api/testdata/HEAD/Pod.{extension}", version)
        pods = f"{staging}/pod-security-admission/test/testdata"
        for level in ["baseline", "restricted"]:
            for outcome in ["pass", "fail"]:
                self.write(f"{pods}/{level}/v1.35/{outcome}/pod.yaml", f"{level} {outcome}")

    def write(self, name: str, text: str) -> Path:
        path = self.directory / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text, encoding="utf-8")
        return path

    def read(self, name: str) -> str:
        return (self.directory / name).read_text(encoding="utf-8")


if __name__ == "__main__":
    unittest.main()
