"""Installs the libraries of requirements.txt into a venv below target/."""

import os
import subprocess
import sys
from pathlib import Path

from data_set import PrepareError

REQUIREMENTS = Path(__file__).resolve().with_name("requirements.txt")
VENV = REQUIREMENTS.parents[2] / "target/tools/external-data"
PYTHON = VENV / "bin/python"


def enter_venv() -> None:
    """Restarts this program in the venv, unless it already runs there."""
    if Path(sys.prefix).resolve() == VENV.resolve():
        return

    # Written last, so that an interrupted installation is repeated. `.ci/tools` writes the same record.
    record = VENV / "installed"
    wanted = REQUIREMENTS.read_text()
    if not (PYTHON.exists() and record.exists() and record.read_text() == wanted):
        install()
        record.write_text(wanted)
    os.execv(PYTHON, [str(PYTHON), *sys.argv])


def install() -> None:
    print(f"installing Python libraries into {VENV}", file=sys.stderr)
    if subprocess.call([sys.executable, "-m", "venv", "--clear", VENV]) != 0:
        raise PrepareError(f"can't create {VENV}; on Debian, install python3-venv")

    options = ["--quiet", "--disable-pip-version-check", "--only-binary=:all:"]
    if subprocess.call([PYTHON, "-m", "pip", "install", *options, "--requirement", REQUIREMENTS]) != 0:
        raise PrepareError(f"pip failed to install {REQUIREMENTS}")
