"""Runs a temporary kube-apiserver and etcd on 127.0.0.1, with the default APIs and feature gates."""

import http.client
import os
import secrets
import shutil
import socket
import ssl
import subprocess
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager
from dataclasses import dataclass
from pathlib import Path

from data_set import PrepareError

HOST = "127.0.0.1"
START_TIMEOUT_SECONDS = 180
REQUEST_TIMEOUT_SECONDS = 60
POLL_INTERVAL_SECONDS = 0.5


@dataclass(frozen=True)
class Client:
    port: int
    certificate: Path
    token: str

    def get(self, path: str) -> bytes:
        headers = {"Authorization": f"Bearer {self.token}", "Accept": "application/json"}
        try:
            tls = ssl.create_default_context(cafile=self.certificate)
            connection = http.client.HTTPSConnection(HOST, self.port, context=tls, timeout=REQUEST_TIMEOUT_SECONDS)
            with closing(connection):
                connection.request("GET", path, headers=headers)
                response = connection.getresponse()
                body = response.read()
        except (OSError, http.client.HTTPException) as error:
            raise PrepareError(f"GET {path} failed: {error}") from error
        if response.status != http.client.OK:
            raise PrepareError(f"GET {path} returned {response.status}: {body.decode(errors='replace')}")
        return body


@dataclass(frozen=True)
class Server:
    process: subprocess.Popen[bytes]
    log: Path

    def failure(self, reason: str) -> PrepareError:
        last_lines = self.log.read_text(errors="replace").splitlines()[-10:]
        return PrepareError("\n".join([f"{self.log.stem} {reason}; its log ends with:", *last_lines]))


def check_version(kube_apiserver: str, wanted: str) -> None:
    found = output_of(kube_apiserver, "--version").strip().partition("\n")[0]
    if not found.startswith(f"Kubernetes v{wanted}."):
        raise PrepareError(f"{kube_apiserver} is {found!r}; expected kube-apiserver {wanted}")


@contextmanager
def start(kube_apiserver: str, etcd: str) -> Iterator[Client]:
    """Yields a client once the server is ready. Then it stops both servers and removes their files."""
    with tempfile.TemporaryDirectory(prefix="pintle-openapi-") as temporary:
        directory = Path(temporary)
        api_port, etcd_port, peer_port = free_ports(3)
        client = Client(api_port, directory / "apiserver.crt", secrets.token_hex())
        (directory / "tokens.csv").write_text(f"{client.token},admin,admin,system:masters\n")
        (directory / "service-account.key").write_text(output_of("openssl", "genrsa", "2048"))

        with (
            spawn(etcd, etcd_flags(etcd_port, peer_port), directory / "etcd.log") as storage,
            spawn(kube_apiserver, apiserver_flags(api_port, etcd_port), directory / "kube-apiserver.log") as api,
        ):
            wait_until_ready(client, api, storage)
            yield client


def etcd_flags(client_port: int, peer_port: int) -> list[str]:
    return [
        "--data-dir=etcd",
        f"--listen-client-urls=http://{HOST}:{client_port}",
        f"--advertise-client-urls=http://{HOST}:{client_port}",
        f"--listen-peer-urls=http://{HOST}:{peer_port}",
        f"--initial-advertise-peer-urls=http://{HOST}:{peer_port}",
        f"--initial-cluster=default=http://{HOST}:{peer_port}",
    ]


def apiserver_flags(port: int, etcd_port: int) -> list[str]:
    return [
        f"--bind-address={HOST}",
        f"--secure-port={port}",
        f"--advertise-address={HOST}",
        # An endpoint can't have a loopback address.
        "--endpoint-reconciler-type=none",
        f"--etcd-servers=http://{HOST}:{etcd_port}",
        "--cert-dir=.",
        "--token-auth-file=tokens.csv",
        "--authorization-mode=RBAC",
        # The documents have the paths of OpenID discovery only if the issuer is an HTTPS URL.
        f"--service-account-issuer=https://{HOST}:{port}",
        "--service-account-key-file=service-account.key",
        "--service-account-signing-key-file=service-account.key",
        "--service-cluster-ip-range=10.0.0.0/24",
    ]


@contextmanager
def spawn(program: str, flags: list[str], log: Path) -> Iterator[Server]:
    """Runs a server in the directory of its log, without the user's settings for other servers."""
    env = {name: value for name, value in os.environ.items() if not name.startswith(("ETCD_", "KUBE_"))}
    with log.open("wb") as file:
        process = subprocess.Popen([find_program(program), *flags], cwd=log.parent, env=env, stdout=file, stderr=file)
    try:
        yield Server(process, log)
    finally:
        process.kill()
        process.wait()


def wait_until_ready(client: Client, api: Server, storage: Server) -> None:
    deadline = time.monotonic() + START_TIMEOUT_SECONDS
    while True:
        for server in [storage, api]:
            if server.process.poll() is not None:
                raise server.failure(f"exited with status {server.process.returncode}")
        try:
            client.get("/readyz")
            return
        except PrepareError as error:
            if time.monotonic() > deadline:
                raise api.failure(f"is not ready after {START_TIMEOUT_SECONDS} s ({error})") from error
        time.sleep(POLL_INTERVAL_SECONDS)


def free_ports(count: int) -> list[int]:
    with ExitStack() as stack:
        listeners = [stack.enter_context(socket.create_server((HOST, 0))) for _ in range(count)]
        return [listener.getsockname()[1] for listener in listeners]


def output_of(program: str, *arguments: str) -> str:
    result = subprocess.run([find_program(program), *arguments], capture_output=True, text=True, check=False)
    if result.returncode != 0:
        raise PrepareError(f"{program} {' '.join(arguments)} failed: {result.stderr.strip()}")
    return result.stdout


def find_program(program: str) -> Path:
    path = shutil.which(program)
    if path is None:
        raise PrepareError(f"{program} is not installed or not executable; it is needed for the OpenAPI documents")
    return Path(path).absolute()
