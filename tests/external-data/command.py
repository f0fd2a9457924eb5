"""Prepares the external test data from checkouts of Kubernetes, cel-spec and cel-go.

It never changes or removes a file that is already in OUTPUT. Its first run
installs the parsers for protobuf and Go into target/tools/external-data.
tests/external-data/README.md lists the versions to check out.
"""

import argparse
import shlex
import signal
import sys
from pathlib import Path

import fixtures
import libraries
import openapi
from data_set import DataSet, PrepareError, write_sets

KUBERNETES = "1.36"
NEXT_KUBERNETES = "1.37"
# The newest policy version for which KUBERNETES has sample Pods.
POD_SECURITY = "v1.35"


def main() -> None:
    try:
        prepare(parse_args())
    except (PrepareError, OSError) as error:
        sys.exit(f"prepare: {error}")
    except KeyboardInterrupt:
        sys.exit("prepare: interrupted")


def prepare(args: argparse.Namespace) -> None:
    libraries.enter_venv()
    # Unwinds like Ctrl-C, which stops the servers.
    signal.signal(signal.SIGTERM, signal.default_int_handler)

    write_sets(args.output, read_sets(args))
    if not (args.output / openapi.V2).exists():
        print("missing    OpenAPI documents: add --kube-apiserver, or their tests are skipped")
    print("\nRun the tests with:")
    print(f"    PINTLE_EXTERNAL_DATA={shlex.quote(str(args.output.resolve()))} cargo verify --all")


def parse_args() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("output", type=Path, metavar="OUTPUT", help="directory for the data; created if missing")

    checkouts = parser.add_argument_group("checkouts")
    for option, project in [
        ("--kubernetes", f"kubernetes/kubernetes {KUBERNETES}"),
        ("--cel-spec", "google/cel-spec"),
        ("--cel-go", "google/cel-go"),
    ]:
        checkouts.add_argument(option, type=Path, metavar="DIR", required=True, help=project)
    checkouts.add_argument(
        "--kubernetes-next", type=Path, metavar="DIR", help=f"kubernetes/kubernetes {NEXT_KUBERNETES} (optional)"
    )

    servers = parser.add_argument_group(
        "OpenAPI documents",
        "Those in a checkout lack enums and include alpha APIs, so they are read from\n"
        "a temporary server on 127.0.0.1. Without --kube-apiserver they are left out.",
    )
    servers.add_argument("--kube-apiserver", metavar="PROGRAM", help=f"kube-apiserver {KUBERNETES}")
    servers.add_argument("--etcd", metavar="PROGRAM", default="etcd", help="its storage (default: etcd in PATH)")
    return parser.parse_args()


def read_sets(args: argparse.Namespace) -> list[DataSet]:
    # These need the libraries of the venv.
    import cel_go
    import cel_spec

    fixtures.check_version(args.kubernetes, KUBERNETES)
    sets = [
        fixtures.roundtrip(args.kubernetes, "kubernetes/roundtrip"),
        fixtures.pod_security(args.kubernetes, POD_SECURITY),
    ]
    if args.kubernetes_next:
        fixtures.check_version(args.kubernetes_next, NEXT_KUBERNETES)
        sets.append(fixtures.roundtrip(args.kubernetes_next, f"kubernetes/roundtrip-{NEXT_KUBERNETES}"))

    areas, test_count = cel_spec.convert(args.cel_spec)
    tables, case_count = cel_go.convert(args.cel_go)
    summary = f"{test_count} tests in {len(areas)} areas, {case_count} cases of cel-go"
    sets.append(DataSet("cel-spec", areas | tables, summary))

    if args.kube_apiserver:
        sets += openapi.record(args.kube_apiserver, args.etcd, KUBERNETES)
    return sets
