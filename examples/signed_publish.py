"""Publishes to a deployment behind AWS IAM. Lambda's Python runtime includes botocore.

    VARVE_URL=https://ID.lambda-url.REGION.on.aws/ python3 signed_publish.py orders '{"id": 1}'
"""

import json
import os
import sys
import urllib.parse
import urllib.request

import botocore.session
from botocore.auth import SigV4Auth
from botocore.awsrequest import AWSRequest

credentials = botocore.session.get_session().get_credentials()


def publish(stream, *values):
    """Raises urllib.error.HTTPError, whose body explains the failure."""
    url = f"{os.environ['VARVE_URL'].rstrip('/')}/v1/streams/{urllib.parse.quote(stream, safe='')}/messages"
    body = json.dumps({"messages": [{"json": value} for value in values]}).encode()
    signed = AWSRequest("POST", url, {"Content-Type": "application/json"}, body)
    SigV4Auth(credentials.get_frozen_credentials(), "lambda", os.environ["AWS_REGION"]).add_auth(signed)
    with urllib.request.urlopen(urllib.request.Request(url, body, dict(signed.headers)), timeout=30) as response:
        return json.load(response)


if __name__ == "__main__":
    print("stored at offset", publish(sys.argv[1], json.loads(sys.argv[2]))["start"])
