"""Runs ministack for tests that query partitions of thousands of items.

Whatever its limit, a Query parses its key condition again for every item of the partition. Two rows out of 3,000 then
take 150 ms, during which no other request is served. This compares the keys of a range directly.
"""

import sys

from ministack.app import main
from ministack.services import dynamodb

KEY_RANGE = "#k = :k AND #s BETWEEN :first AND :last"
evaluate = dynamodb._evaluate_condition


def evaluate_quickly(expression, item, values, names, slot="ConditionExpression"):
    if slot != "KeyConditionExpression" or expression != KEY_RANGE:
        return evaluate(expression, item, values, names, slot)
    # The Query has validated the expression. Code points have the order of their UTF-8 bytes.
    is_in_range = values[":first"]["S"] <= item[names["#s"]]["S"] <= values[":last"]["S"]
    return is_in_range and item[names["#k"]] == values[":k"]


dynamodb._evaluate_condition = evaluate_quickly
sys.exit(main())
