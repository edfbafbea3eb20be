"""Runs LocalStack without containers, downloads or any host but this one. See localstack.ts."""

import json
import os
import socket
import subprocess
import sys
import tempfile

LOOPBACK = "127.0.0.1"


def refuse(action):
    """LocalStack swallows many errors, so the tests also read this file."""
    with open(os.environ["REFUSALS_FILE"], "a") as refusals:
        print(action, file=refusals)
    raise PermissionError(f"LocalStack may not {action}")


def allow_only_loopback(event, args):
    if event in ("socket.bind", "socket.connect", "socket.sendto"):
        host = args[1][0] if isinstance(args[1], tuple) else args[1]
    elif event in ("socket.getaddrinfo", "socket.gethostbyname", "socket.gethostbyaddr"):
        host = args[0]
    else:
        return
    if host not in (LOOPBACK, "::1", "localhost"):
        refuse(f"call {event} for {host!r}")


def bind_to_loopback(server, address, bind=socket.socket.bind):
    """The gateway ignores the host in GATEWAY_LISTEN, and would listen on every interface."""
    bind(server, (LOOPBACK, address[1]) if address[0] in ("", "0.0.0.0") else address)


# Before the imports, which can open sockets.
socket.socket.bind = bind_to_loopback
sys.addaudithook(allow_only_loopback)

from localstack.packages.api import PackageInstaller
from localstack.runtime.main import main
from localstack.services.cloudformation import api_utils
from localstack.services.dynamodb.server import DynamodbServer
from localstack.services.lambda_.invocation import runtime_executor
from localstack.services.lambda_.invocation.lambda_models import InvocationResult
from localstack.utils.aws import aws_stack


class NodeExecutor(runtime_executor.RuntimeExecutor):
    """One Node process in the place of each container. It enforces no timeout or memory limit."""

    def start(self, env_vars):
        self.log = tempfile.NamedTemporaryFile("r", errors="replace")
        results, results_of_worker = os.pipe()
        self.results = open(results)
        environment = {name: str(value) for name, value in env_vars.items()}
        with open(self.log.name, "a") as log:
            self.worker = subprocess.Popen(
                [os.environ["NODE"], os.environ["FUNCTION_WORKER"], str(results_of_worker)],
                cwd=self.function_version.config.code.get_unzipped_code_location(),
                env={**environment, "AWS_EC2_METADATA_DISABLED": "true"},
                stdin=subprocess.PIPE,
                stdout=log,
                stderr=log,
                pass_fds=[results_of_worker],
                text=True,
            )
        os.close(results_of_worker)

    def invoke(self, payload):
        print(json.dumps(payload), file=self.worker.stdin, flush=True)
        line = self.results.readline()
        if not line:
            raise runtime_executor.LambdaRuntimeException(f"the function exited: {self.get_logs()}")
        result = json.loads(line)
        return InvocationResult(
            payload["invoke-id"],
            result["payload"].encode(),
            is_error=result["isError"],
            logs=f"{self.get_logs()}END RequestId: {payload['invoke-id']}\n",
        )

    def stop(self):
        self.worker.kill()
        self.worker.wait()

    def get_logs(self):
        return self.log.read()

    def get_address(self):
        return LOOPBACK

    def get_endpoint_from_executor(self):
        return LOOPBACK

    def get_runtime_endpoint(self):
        return ""

    @classmethod
    def prepare_version(cls, function_version):
        function_version.config.code.prepare_for_execution()

    @classmethod
    def cleanup_version(cls, function_version):
        pass


runtime_executor.get_runtime_executor = lambda: NodeExecutor
# ministack already listens on DYNAMODB_LOCAL_PORT.
DynamodbServer.start_dynamodb = lambda server: True
PackageInstaller.install = lambda installer, target=None: refuse(f"download {installer.name}")
# ValidateTemplate would ask AWS for a template's URL before it asks its own S3.
api_utils.get_template_body = api_utils.extract_template_body
# Skips a DNS query for the host name of its S3.
aws_stack.CACHE_S3_HOSTNAME_DNS_STATUS = False
main()
