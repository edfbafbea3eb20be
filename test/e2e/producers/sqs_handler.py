"""An SQS handler written with Powertools. Reads an event from stdin and prints the result."""

import json
import sys

from aws_lambda_powertools.utilities.batch import (
    BatchProcessor,
    EventType,
    SqsFifoPartialProcessor,
    process_partial_response,
)
from aws_lambda_powertools.utilities.parser.models import SqsRecordModel

PROCESSORS = {
    "standard": BatchProcessor(EventType.SQS),
    "validating": BatchProcessor(EventType.SQS, model=SqsRecordModel),
    "fifo": SqsFifoPartialProcessor(),
    "fifo-by-group": SqsFifoPartialProcessor(skip_group_on_error=True),
}


def charge(record):
    return json.loads(record.body)["total"]


print(json.dumps(process_partial_response(json.load(sys.stdin), charge, PROCESSORS[sys.argv[1]])))
