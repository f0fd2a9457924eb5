"""Reads the fixtures in a checkout of Kubernetes. They need no conversion."""

import re
from pathlib import Path

from data_set import DataSet, PrepareError, find_files


def check_version(checkout: Path, wanted: str) -> None:
    """Reads the version from the source, because a release archive has no git tags."""
    [source] = staging_files(checkout, "component-base/version/base.go")
    match = re.search(r'DefaultKubeBinaryVersion\s*=\s*"(.+?)"', source.read_text(encoding="utf-8"))
    found = match[1] if match else "of an unknown version"
    if found != wanted:
        raise PrepareError(f"{checkout} is Kubernetes {found}; expected {wanted}")


def roundtrip(checkout: Path, name: str) -> DataSet:
    files = {
        path.name: path.read_bytes()
        for extension in ["json", "yaml", "pb"]
        for path in staging_files(checkout, f"api/testdata/HEAD/*.{extension}")
    }
    return DataSet(name, files, f"{len(files)} files")


def pod_security(checkout: Path, policy_version: str) -> DataSet:
    files = {}
    for level in ["baseline", "restricted"]:
        for outcome in ["pass", "fail"]:
            pattern = f"pod-security-admission/test/testdata/{level}/{policy_version}/{outcome}/*.yaml"
            for path in staging_files(checkout, pattern):
                files[f"{level}/{outcome}/{path.name}"] = path.read_bytes()
    return DataSet("kubernetes/pod-security", files, f"{len(files)} Pods")


def staging_files(checkout: Path, pattern: str) -> list[Path]:
    return find_files(checkout, f"staging/src/k8s.io/{pattern}", "Kubernetes")
