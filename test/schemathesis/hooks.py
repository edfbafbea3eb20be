"""What the fuzzer cannot read from the description of the API.

Every function says why it is needed. None of them hides an answer: they choose which requests are
sent, so that most of them reach a stream that is there, and none goes on without end.
"""

import itertools
import json
import os
import re
import zlib
from collections import Counter
from urllib.error import HTTPError
from urllib.parse import quote, unquote
from urllib.request import Request, urlopen

import schemathesis
from hypothesis import strategies as st
from schemathesis.core import NotSet
from schemathesis.core.parameters import ParameterLocation
from schemathesis.generation.meta import CoveragePhaseData

ORIGIN = os.environ["VARVE_ORIGIN"]
COVERAGE_SAMPLE_EVERY = 1 if os.environ.get("VARVE_TEST_FULL") else 10
COVERAGE_COUNTS = Counter()
STREAMS = ["orders", "press/1", "ä 🜁"]
PUBLISHER = "press-1"
CONSUMER = "audit"
CONSUMER_OPTIONS = ("commit", "generation", "track", "from_default")
DELAYS = {"delay", "delay_ms", "deliver_at"}
DELAY_OWNERS = ("queue", "stream", "exchange", "super_stream")
SELECTION_TIMES = {
    "accepted_from": "2020-01-01T00:00:00Z",
    "accepted_until": "2120-01-01T00:00:00Z",
    "due_from": "2020-01-01T00:00:00Z",
    "due_until": "2120-01-01T00:00:00Z",
}
PUBLISHER_OPTIONS = {"publisher", "publishing_id", "epoch", "copied", "keep_duplicates"}
NUMERIC_PARAMETERS = {"limit", "max_bytes", "wait", "commit", "generation", "start_after", "from", "delay_ms", "publishing_id", "epoch", "skip_through"}
NAME_BYTES_MAX = 255
MESSAGES = "application/vnd.varve.messages"
PUBLISH = "POST /v1/streams/{stream}/messages"
EXCHANGE = "quakes"
EXCHANGE_PATH = "/v1/exchanges/{exchange}"
ROUTE = f"POST {EXCHANGE_PATH}/messages"
SUPER_STREAM = "clicks"
SUPER_PATH = "/v1/super-streams/{super_stream}"
DIVIDE = f"POST {SUPER_PATH}/messages"
GROUP = "workers"
MEMBER = "ada"
GROUPS = [f"{path}/groups/{{group}}" for path in ("/v1/streams/{stream}", SUPER_PATH)]
DECLARE_GROUP = [f"PUT {path}" for path in GROUPS]
CHANGE_GROUP = [f"PATCH {path}" for path in GROUPS]
QUEUE = "jobs"
QUEUE_PATH = "/v1/queues/{queue}"
ENQUEUE = f"POST {QUEUE_PATH}/messages"
SETTLE = [f"POST {path}/{verb}" for path in [*GROUPS, QUEUE_PATH] for verb in ("ack", "nack", "release", "extend")]
DURATION = re.compile(r"(^|[-_])(age|after|window|ttl|timeout|lease|expires|per|base|cap)$")
POSITIONS = ("from", "from_default", "start", "before", "from_offset", "start_after")
SELECT = re.compile(r"/(queues|groups)/\{\w+\}/(get|errors|deliveries|retry|redrive|discard)$")

# What was restored, by its path, and is as it was then; of a group with the claim of its member.
UNCHANGED = {}


# Bodies that a schema cannot describe: lines of JSON, and frames.

texts = st.text(st.characters(exclude_categories=["Cs"]), max_size=20)
json_values = st.recursive(
    st.none() | st.booleans() | st.integers() | texts,
    lambda inner: st.lists(inner, max_size=3) | st.dictionaries(texts, inner, max_size=3),
    max_leaves=5,
)


def lines(values):
    encoded = values.map(json.dumps)
    return st.lists(encoded, min_size=1, max_size=5).map(lambda some: "\n".join(some).encode())


def message(kind, value):
    return st.fixed_dictionaries({kind: value}, optional={"key": texts, "routing_key": texts})


message_objects = (
    message("json", json_values) | message("text", texts) | message("base64", st.just("/+8="))
)
# One record: the JSON body [1] with the key "k" (docs/internals/FORMAT.md).
frame = bytes.fromhex("56 01 00 01 07 06 04 01 6b 5b 31 5d")

BY_STRATEGY = {
    "application/x-ndjson": lines(json_values),
    f"{MESSAGES}+ndjson": lines(message_objects),
    MESSAGES: st.just(frame),
}
for media_type, strategy in BY_STRATEGY.items():
    schemathesis.openapi.media_type(media_type, strategy)


@schemathesis.serializer(*BY_STRATEGY)
def as_bytes(_context, value):
    return value if isinstance(value, bytes) else str(value).encode("utf-8", "replace")


@schemathesis.hook
def before_load_schema(_context, raw_schema):
    """A body with a strategy of its own cannot be taken from an example in text."""
    for operation in (PUBLISH, ROUTE, DIVIDE, ENQUEUE):
        path = operation.removeprefix("POST ")
        content = raw_schema["paths"][path]["post"]["requestBody"]["content"]
        for media_type in BY_STRATEGY:
            content.get(media_type, {}).pop("example", None)


@schemathesis.hook
def filter_case(_context, case):
    """Samples the coverage phase. Every operation still gets every kind of case, such as a missing
    parameter or a value above the maximum, in each part of the request."""
    data = case.meta.phase.data
    if not isinstance(data, CoveragePhaseData):
        return True
    kind = (case.operation.label, data.scenario, data.parameter_location)
    index = COVERAGE_COUNTS[kind]
    COVERAGE_COUNTS[kind] += 1
    return index % COVERAGE_SAMPLE_EVERY == 0


@schemathesis.hook
def before_call(_context, case, _kwargs):
    claim = use_known_names(case)
    end_what_follows(case)
    if case.path.endswith("/push"):
        keep_target_unused(case)
    if case.operation.label in (PUBLISH, ROUTE, DIVIDE, ENQUEUE):
        # With raw=true any body is right, so nothing that is described of one holds.
        case.query.pop("raw", None)
    if case.meta.generation.mode.is_positive:
        if isinstance(case.body, (dict, list)):
            case.body = with_written_integers(case.body)
        keep_durations_in_range(case.body)
        if "Varve-Source-Id" in (case.headers or {}):
            # It is opaque, so its schema has no pattern.
            case.headers["Varve-Source-Id"] = "0" * 32
        keep_together(case)
        if case.method in ("PUT", "PATCH") or case.path.endswith("/preview"):
            give_durations_units(case.body)
        for asked in (case.query, case.body):
            keep_positions_near(asked)
        if "based_on" in (case.query or {}):
            # It is JSON text, which a schema cannot describe.
            case.query["based_on"] = "{}"
        align_run(case)
        settle_what_is_claimed(case, claim)
    else:
        make_wrong(case)


@schemathesis.hook
def after_call(_context, case, response):
    """What is refused changes nothing, and most of it is: then nothing has to be restored either."""
    if case.method != "GET" and not 400 <= response.status_code < 500:
        UNCHANGED.clear()


def keep_target_unused(case):
    """A valid target is paused, and the server may call only itself in any case. A schema cannot say
    which fields belong together."""
    if not case.meta.generation.mode.is_positive or not isinstance(case.body, dict):
        return
    case.body.pop("function", None)
    case.body |= {"url": f"{ORIGIN}/health/live", "format": "batch", "paused": True}
    # Nor does it have the reserved header names, or the limit on their total size.
    if case.body.get("headers"):
        case.body["headers"] = {"x-api-key": "key"}
    for place, member in ((case.body, "timeout"), (case.body, "batch_window"), (case.body.get("rate"), "per")):
        if isinstance((place or {}).get(member), str):
            place[member] = "10s"


def use_known_names(case):
    """Three of four streams become one of a few that exist and have messages: with names drawn at
    random nearly every answer would be a 404. So does a name whose characters fit and whose bytes do
    not, since a schema cannot count bytes. Names arrive here percent-encoded. Answers with the claim
    that a member has of the group, if that is a known one too."""
    names = case.path_parameters or {}
    if not all(is_name(unquote(str(name))) for name in names.values()):
        # Once a path was changed it is judged anew, as it is encoded: the wrong U+001F would be a right %1F.
        return None
    use_known_exchange(names)
    for name, known in (("publisher", PUBLISHER), ("consumer", CONSUMER), ("member", MEMBER), ("policy", "limits"), ("schedule", "nightly")):
        if name in names:
            names[name] = known
    if is_known(names, "queue") or ("queue" in names and case.method == "POST"):
        names["queue"] = QUEUE
        return restore_queue(case)
    if is_known(names, "super_stream"):
        names["super_stream"] = SUPER_STREAM
        restore_super_stream()
        return use_known_group(case, f"/v1/super-streams/{SUPER_STREAM}")
    if is_known(names, "stream"):
        number = zlib.crc32(unquote(str(names["stream"])).encode())
        names["stream"] = quote(STREAMS[number % len(STREAMS)], safe="")
        restore(names["stream"])
        return use_known_group(case, f"/v1/streams/{names['stream']}")
    return None


def use_known_exchange(names):
    """As of streams: it is there, with a stream bound to it."""
    if is_known(names, "exchange"):
        names["exchange"] = EXCHANGE
        restore_exchange()


def use_known_group(case, owner):
    """It has just been declared, and a member has one of its messages; to be declared it is gone."""
    if "group" not in case.path_parameters:
        return None
    case.path_parameters["group"] = GROUP
    group = f"{owner}/groups/{GROUP}"
    if case.operation.label in DECLARE_GROUP:
        ask("DELETE", f"{group}?if_exists=true")
        UNCHANGED.pop(group, None)
        return None
    if group not in UNCHANGED:
        ask("DELETE", f"{group}?if_exists=true")
        ask("PUT", group, {"start": -2})
        UNCHANGED[group] = ask("POST", f"{group}/receive", {"member": MEMBER, "max": 1})
    return UNCHANGED[group]


def is_known(names, kind):
    if kind not in names:
        return False
    text = unquote(str(names[kind]))
    return zlib.crc32(text.encode()) % 4 != 0 or len(text.encode()) > NAME_BYTES_MAX


def is_name(text):
    return (
        isinstance(text, str)
        and 1 <= len(text) <= NAME_BYTES_MAX
        and not re.search(r"^\.{1,2}$|^amq\.|^varve\.|[\x00-\x1f\x7f-\x9f\ud800-\udfff]", text)
    )


def ask(method, path, body=None):
    """What is answered; None where something else is in the way of the request."""
    data = body if body is None or isinstance(body, bytes) else json.dumps(body).encode()
    try:
        with urlopen(Request(f"{ORIGIN}{path}", method=method, data=data)) as answer:
            return json.loads(answer.read() or b"{}")
    except HTTPError as refusal:
        if refusal.code != 409:
            raise
        return None


def as_publisher():
    """Each message has a number of its own."""
    as_publisher.last_id = getattr(as_publisher, "last_id", 0) + 1
    return f"publisher={PUBLISHER}&publishing_id={as_publisher.last_id}"


def restore(stream):
    """Operations delete, purge and trim: the next one is to find a message and a publisher again."""
    path = f"/v1/streams/{stream}"
    if path in UNCHANGED:
        return
    # Refused when a generated publish has raised the publisher's epoch: then it is there, as is a message.
    ask("POST", f"{path}/messages?create=true&{as_publisher()}", b"a message")
    ask("PUT", f"{path}/consumers/{CONSUMER}", {"next": 0})
    UNCHANGED[path] = None


def restore_exchange():
    """Operations delete and unbind, and one that was deleted is declared otherwise."""
    exchange = f"/v1/exchanges/{EXCHANGE}"
    if exchange in UNCHANGED:
        return
    declare_again(exchange, {"type": "topic"})
    restore(STREAMS[0])
    bound = {"destination_type": "stream", "destination": STREAMS[0], "routing_key": "#"}
    ask("POST", f"{exchange}/bindings", bound)
    UNCHANGED[exchange] = None


def restore_super_stream():
    """As exchanges."""
    path = f"/v1/super-streams/{SUPER_STREAM}"
    if path in UNCHANGED:
        return
    declare_again(path, {"partitions": 3})
    ask("POST", f"{path}/messages?key=ada&{as_publisher()}", b"a message")
    UNCHANGED[path] = None


def restore_queue(case):
    """Recreates the queue and returns a claim of its message. A declaration finds it deleted."""
    path = f"/v1/queues/{QUEUE}"
    ask("DELETE", f"{path}?if_exists=true")
    if case.operation.label == f"PUT {QUEUE_PATH}":
        return None
    ask("PUT", path, {})
    ask("POST", f"{path}/messages", b"a message")
    return ask("POST", f"{path}/receive", {"member": MEMBER, "max": 1})


def align_queue_settings(case):
    """The type follows from max_priority, and neither can be changed. A limit has one spelling."""
    if isinstance(case.body, dict):
        if "delivery_limit" in case.body:
            case.body.pop("max_attempts", None)
        case.body.pop("type", None)
        if case.method != "PUT":
            case.body.pop("max_priority", None)
    align_dead_letters(case.body)


def align_fairness(case):
    """Fairness excludes every other order, also one from an earlier request. Only the known queue and group start afresh."""
    body = case.body
    if not isinstance(body, dict):
        return
    is_fresh = case.path_parameters.get("queue") == QUEUE or case.path_parameters.get("group") == GROUP
    has_order = (
        body.get("ordering") in ("key", "stream")
        or body.get("mode") == "single_active"
        or body.get("single_active_consumer")
        or body.get("max_priority")
    )
    if has_order or not is_fresh:
        body.pop("fairness", None)
        body.pop("max_in_flight_per_key", None)
        body.pop("rate_per_key", None)
    # A schema cannot bound a duration that is text.
    rate = body.get("rate_per_key")
    if isinstance(rate, dict) and isinstance(rate.get("per"), str):
        rate["per"] = "10s"


def align_hold(body):
    """A hold needs an ordering, and excludes a dead-letter target."""
    if not isinstance(body, dict) or body.get("on_failure") != "hold":
        return
    if body.get("ordering") != "stream":
        body["ordering"] = "key"
    for member in ("dead_letter_queue", "dead_letter_exchange", "dead_letter_routing_key"):
        body.pop(member, None)


def align_dead_letters(body):
    """The exchange must be a valid name, and the key needs one and is limited in bytes. A queue stands for both."""
    if not isinstance(body, dict):
        return
    if body.get("dead_letter_queue") is not None:
        body["dead_letter_queue"] = "dead"
    if {"dead_letter_exchange", "dead_letter_routing_key"} & set(body):
        body.pop("dead_letter_queue", None)
        body |= {"dead_letter_exchange": EXCHANGE, "dead_letter_routing_key": "dead"}


def declare_again(path, declaration):
    if ask("PUT", path, declaration) is None:
        ask("DELETE", path)
        ask("PUT", path, declaration)


def end_what_follows(case):
    """Event streams and lines that follow have no end of their own: a time that has passed is one."""
    for asked in (case.query, case.body):
        if not isinstance(asked, dict):
            continue
        if asked.get("as") == "sse" or asked.get("follow") in (True, "true"):
            asked["until"] = "2020-01-01T00:00:00Z"
        # Of a positive case 17.0 becomes 17 afterwards.
        if isinstance(asked.get("wait"), (int, float)):
            asked["wait"] = min(asked["wait"], 1)


def make_wrong(case):
    """A body of lines or frames has no wrong values of its own, and an optional one is right when it
    is missing. The service also accepts some forms that the description leaves out (SPEC IN10, IN13):
    they are replaced by values that are wrong in any case."""
    query = case.meta.components.get(ParameterLocation.QUERY)
    if query is not None and not query.mode.is_positive:
        for name, value in list((case.query or {}).items()):
            # An object is sent as its keys, or as an empty value if it has none.
            sent = (list(value) or "") if isinstance(value, dict) else value
            if name in NUMERIC_PARAMETERS and sent in ("", [""]):
                case.query[name] = "none"
            # As text, a count from the end may go down to -2^63.
            if name in POSITIONS and type(sent) is int and sent < -(2**53 - 1):
                case.query[name] = "none"
    body = case.meta.components.get(ParameterLocation.BODY)
    if body is None or body.mode.is_positive:
        return
    if case.media_type in BY_STRATEGY:
        case.body = b"\xff"
    elif isinstance(case.body, NotSet) or is_plain_json(case) or is_lenient(case.body):
        case.body = 1


def is_plain_json(case):
    is_publish = case.operation.label in (PUBLISH, ROUTE, DIVIDE, ENQUEUE)
    is_envelope = isinstance(case.body, dict) and "messages" in case.body
    return is_publish and case.media_type == "application/json" and not is_envelope


def is_lenient(value, name=None):
    """Whether it contains a null field, base64 without padding, or a wait as text."""
    if isinstance(value, dict):
        return any(field is None or is_lenient(field, key) for key, field in value.items())
    if isinstance(value, list):
        return any(map(is_lenient, value))
    if name in ("base64", "data_base64", "wait") and isinstance(value, str):
        return re.fullmatch(r"[A-Za-z0-9+/\r\n]*", value) is not None
    return False


def with_written_integers(value):
    """To JSON Schema 1.0 is an integer; the service takes only those that are written as one."""
    if isinstance(value, float) and value.is_integer():
        return int(value)
    if isinstance(value, list):
        return [with_written_integers(item) for item in value]
    if isinstance(value, dict):
        return {name: with_written_integers(item) for name, item in value.items()}
    return value


def keep_durations_in_range(asked):
    """A schema can bound a duration that is a number, but not one that is text."""
    for place in (asked, asked.get("backoff")) if isinstance(asked, dict) else ():
        for member in {"lease", "delay", "base", "cap", "idempotency_window", "delete_after"} & set(place or ()):
            if isinstance(place[member], str):
                place[member] = "1m"


def give_durations_units(settings):
    """A setting whose number looks like seconds needs a unit."""
    for name, value in settings.items() if isinstance(settings, dict) else ():
        give_durations_units(value)
        if DURATION.search(name) and type(value) is int and 0 < value < 10**10:
            settings[name] = f"{value}ms"


def keep_positions_near(asked):
    """A number far past the end of a stream is refused as a mistaken time."""
    for name in POSITIONS if isinstance(asked, dict) else ():
        # A cursor is opaque, and comes from a response.
        if re.fullmatch(r"\d{10,}|c1\..*", str(asked.get(name))):
            asked[name] = 0
    for name in ("offsets", "original_offsets") if isinstance(asked, dict) else ():
        if isinstance(asked.get(name), list):
            asked[name] = [offset % 1_000_000_000 for offset in asked[name]]
        elif isinstance(asked.get(name), str):
            asked[name] = re.sub(r"\d{10,}", "0", asked[name])
    if isinstance(asked, dict) and re.fullmatch(r"\d{15,}", str(asked.get("until"))):
        # Nor may a time be after the year 9999.
        asked["until"] = "2020-01-01T00:00:00Z"


def keep_policy_valid(policy):
    """A schema cannot describe RE2 or count bytes. The pattern also spares the other operations' resources."""
    policy["pattern"] = "^logs$"
    # Its keys must apply to some kind of resource.
    policy["apply_to"] = "all"
    definition = policy["definition"]
    keep_durations_in_range(definition)
    for key, value in definition.items():
        if value is None:
            continue
        if key.endswith(("-exchange", "-key")):
            definition[key] = EXCHANGE
        elif key.endswith(("-age", "-after", "-ttl", "expires", "lease")) and isinstance(value, str):
            definition[key] = "1h"


def operation_of_body(case):
    """A preview takes the body of the change that it previews."""
    if not case.path.endswith("/preview"):
        return case.operation.label
    path = case.path.removesuffix("/preview")
    return f"PUT {path}" if path.endswith("{policy}") else f"PATCH {path}"


def keep_together(case):
    """What belongs together in a valid request beyond the reach of a schema."""
    match operation_of_body(case):
        case operation if operation in (PUBLISH, ROUTE, ENQUEUE):
            name_publishes_whole(case)
            if operation != PUBLISH and isinstance(case.body, dict):
                # Of one stream: there may be many.
                for option in ("expected_offset", "fencing_token", "create"):
                    case.body.pop(option, None)
            if operation == ROUTE:
                drop_delays(case)
            type_data(case.body)
        case "PUT /v1/schedules/{schedule}":
            # A schema cannot describe cron expressions or the fields that exclude each other.
            case.body = {"exchange": "amq.match", "cron": "@yearly", "paused": case.body.get("paused"), "message": {"text": "a"}}
        case "POST /v1/definitions":
            # The schema leaves entries open, because they can be in a broker's format.
            case.body = {"streams": [{"name": "invoices"}]}
            # Only the response to the same body has a valid one.
            (case.query or {}).pop("resume", None)
        case "PUT /v1/policies/{policy}" | "PUT /v1/operator-policies/{policy}":
            keep_policy_valid(case.body)
        case operation if operation == DIVIDE:
            # Each message needs a key, which not every type of body can give: to one that is not there.
            case.path_parameters["super_stream"] = "none"
            name_publishes_whole(case)
        case operation if operation == f"PUT {SUPER_PATH}":
            # The names of partitions are longer.
            case.path_parameters["super_stream"] = SUPER_STREAM
            if isinstance(case.body, dict):
                # To be declared it is gone; without a body it must be there.
                ask("DELETE", f"/v1/super-streams/{SUPER_STREAM}?if_exists=true")
                UNCHANGED.clear()
        case operation if operation == f"GET {SUPER_PATH}/route":
            case.query = {"key": "ada"}
        case operation if operation in (f"PUT {QUEUE_PATH}", f"PATCH {QUEUE_PATH}"):
            align_queue_settings(case)
            align_fairness(case)
        case operation if operation == f"POST {QUEUE_PATH}/redrive":
            # A destination must be another queue that exists.
            if isinstance(case.body, dict) and case.body.get("to") is not None:
                ask("PUT", "/v1/queues/retried", {})
                case.body["to"] = "retried"
                if case.body.get("groups") is True:
                    del case.body["groups"]
        case operation if operation in DECLARE_GROUP + CHANGE_GROUP:
            align_hold(case.body)
            align_fairness(case)
            align_dead_letters(case.body)
            if isinstance(case.body, dict) and str(case.body.get("start")).startswith("group:"):
                # The group must exist, which a schema cannot know.
                case.body["start"] = "first"
            align_filter(case.body if isinstance(case.body, dict) else {})
        case operation if operation == f"PUT {EXCHANGE_PATH}":
            give_arguments_of_type(case.body)
        case operation if operation == f"POST {EXCHANGE_PATH}/bindings":
            # One that is there, bound as a topic exchange takes it.
            case.body |= {"destination_type": "stream", "destination": STREAMS[0]}
        case "GET /v1/delayed" | "GET /v1/delayed-selection":
            align_selection(case.query)
        case "POST /v1/delayed-selection/cancel":
            align_selection(case.body)
            align_cancellation(case.body)
        case "POST /v1/streams/{stream}/trim":
            # At most the next offset of the stream, which a schema cannot know.
            case.body["before"] = 0
        case "POST /v1/streams/{stream}/purge" | "POST /v1/queues/{queue}/purge":
            if "before" in case.query:
                case.query["before"] = 0
        case "GET /v1/queues/{queue}/errors":
            # Only dead letters come from a group.
            if "waiting" in case.query:
                case.query.pop("group", None)
        case "PUT /v1/streams/{stream}/consumers/{consumer}":
            case.body = {"next": 0}
        case "POST /v1/streams/{stream}/consumers/{consumer}/ack":
            case.body["through"] = 0
        case "GET /v1/streams/{stream}/messages" | "GET /v1/super-streams/{super_stream}/messages":
            name_consumer(case.query)
            follow_by_lines(case, case.query)
            bound_only_pages(case.query)
            align_filter(case.query)
        case "GET /v1/streams/{stream}/offsets":
            name_consumer(case.query)
        case "POST /v1/streams/{stream}/read" | "POST /v1/super-streams/{super_stream}/read":
            asked = case.body if isinstance(case.body, dict) else {}
            name_consumer(asked)
            follow_by_lines(case, asked)
            bound_only_pages(asked)
            align_filter(asked)
        case "POST /v1/streams/{stream}/read-plan":
            name_consumer(case.body if isinstance(case.body, dict) else {})


def settle_what_is_claimed(case, claim):
    """Only who received messages knows what there is to settle."""
    asked = case.body if isinstance(case.body, dict) else {}
    if case.operation.label in SETTLE and "delay" not in asked:
        asked.pop("pause_key", None)
    settled = asked if case.operation.label in SETTLE else asked.get("settle")
    if settled is None:
        return
    give_each_offset_a_reason(settled)
    if claim is None:
        return
    settled["claim"] = claim["claim"]
    offset = claim["messages"][0]["offset"]
    for member, value in (("offsets", [offset]), ("through", offset)):
        if member in settled:
            settled[member] = value


def give_each_offset_a_reason(settled):
    """`reasons` replaces `reason`, and has as many entries as `offsets`."""
    if not settled.get("offsets"):
        settled.pop("reasons", None)
    elif "reasons" in settled:
        settled.pop("reason", None)
        settled |= {"offsets": settled["offsets"][:1], "reasons": (settled["reasons"] or [""])[:1]}


def align_run(case):
    """A run's cursor has the hash of its key, so it comes from a response. Only a retry has a cursor without a key."""
    if not SELECT.search(case.path):
        return
    asked = case.body if isinstance(case.body, dict) else case.query or {}
    if "key" in asked:
        asked.pop("keys", None)
    if "before" in asked:
        # At most the end of the queue, which a schema cannot know.
        asked["before"] = 0
    cursor = asked.pop("cursor", None)
    if cursor and "key" not in asked and case.path.endswith("/retry"):
        asked["cursor"] = cursor.split(".")[0]


def align_selection(selection):
    """A selection has one owner at most, and ranges that end after they start. Ids and cursors come from responses."""
    owners = [owner for owner in DELAY_OWNERS if owner in selection]
    for owner in owners[1:]:
        del selection[owner]
    selection.pop("cursor", None)
    for name, value in (SELECTION_TIMES | {"start_after": "00", "end_before": "ff"}).items():
        if name in selection:
            selection[name] = value


def align_cancellation(body):
    """It needs an owner, and either `all` or a range. A stream is a known one, with a message to cancel."""
    body["all"] = not SELECTION_TIMES.keys() & body.keys()
    if "stream" in body or not body.keys() & DELAY_OWNERS:
        body["stream"] = STREAMS[0]
        ask("POST", f"/v1/streams/{STREAMS[0]}/messages?create=true&delay=1h", b"a reminder")


def drop_delays(case):
    """The exchange that is there holds nothing, so it takes no delays."""
    asked = case.body.get("messages", []) if isinstance(case.body, dict) else []
    for place in (case.query, *asked):
        for option in DELAYS:
            place.pop(option, None)


def give_arguments_of_type(declaration):
    """Each argument is of one type, and values are looked at where anybody may publish."""
    arguments = declaration.get("arguments") or {}
    if declaration.get("type") != "headers":
        arguments.pop("x-match", None)
    if declaration.get("type") != "x-consistent-hash":
        arguments.pop("hash_on", None)
    if declaration.get("type") != "x-consistent-hash" or arguments.get("hash_on"):
        arguments.pop("hash_property", None)
    if declaration.get("type") not in ("headers", "x-consistent-hash"):
        arguments.pop("dialect", None)
    if declaration.get("type") != "direct":
        arguments.pop("super_stream", None)
    if declaration.get("internal"):
        declaration.pop("deduplication", None)
    if declaration.get("type") == "x-delayed-message":
        declaration["delayed_type"] = "topic"
    else:
        declaration.pop("delayed_type", None)


def name_consumer(asked):
    """Options of a consumer need one, and none commits more than there is."""
    if "consumer" in asked:
        asked["consumer"] = CONSUMER
    elif asked.get("from") == "stored" or any(option in asked for option in CONSUMER_OPTIONS):
        asked["consumer"] = CONSUMER
    if "commit" in asked:
        asked["commit"] = 0


def follow_by_lines(case, asked):
    """Only lines can follow, and only an event stream resumes, at an id it has given."""
    if "Last-Event-ID" in (case.headers or {}):
        case.headers["Last-Event-ID"] = "0,1,9"
    if asked.get("follow") in (True, "true") and asked.get("as") not in ("sse", "ndjson", "text"):
        asked["as"] = "ndjson"


def bound_only_pages(asked):
    """A live read takes neither bound, and `newest` decides the start and the length of its page."""
    if asked.get("as") == "sse" or asked.get("follow") in (True, "true"):
        asked.pop("before", None)
        asked.pop("newest", None)
    if asked.keys() & {"limit", "wait", "consumer"}:
        asked.pop("newest", None)


def align_filter(asked):
    """A filter that can never match, or that does not mean what it looks like, is refused."""
    given = asked.get("filter")
    if isinstance(given, str):
        asked["filter"] = align_part(given, set())
    elif isinstance(given, dict):
        align_part(given, set())
    elif isinstance(given, list):
        headers = set()
        asked["filter"] = [align_part(part, headers) for part in given]
        if any(isinstance(part, dict) and len(part) > 1 for part in given):
            asked.pop("match", None)


def align_part(part, headers):
    """A value is no condition, a header has one condition that it can meet, and a box is not inverted."""
    if isinstance(part, str):
        return part.replace("=", "-")
    if not isinstance(part, dict):
        return part
    for name, value in list(part.items()):
        if name == "geo-bbox":
            for low, high in (("min_lat", "max_lat"), ("min_lon", "max_lon")):
                value[low], value[high] = sorted((value[low], value[high]))
        elif name in ("geo-within-radius", "geo-polygon", "x-stream-filter"):
            continue
        elif name in headers:
            del part[name]
        else:
            headers.add(name)
            if value is None or isinstance(value, (dict, list)):
                part[name] = ["eu", "us"] if isinstance(value, list) else "eu"
    return part


def type_data(body):
    """An event's data is a string where its type is none of JSON."""
    for event in body if isinstance(body, list) else [body]:
        if isinstance(event, dict) and not isinstance(event.get("data"), str):
            event.pop("datacontenttype", None)


def name_publishes_whole(case):
    """The numbers of a publisher belong together across query, envelope and messages, an option is
    given once, and a key in the query belongs to a raw body."""
    query = case.query
    is_envelope = case.media_type == "application/json" and isinstance(case.body, dict)
    envelope = case.body if is_envelope else {}
    for place in (query, envelope):
        # It needs a request without messages.
        place.pop("skip_through", None)
    for member in set(query) & set(envelope):
        del envelope[member]
    for item in envelope.get("messages", []):
        item.pop("publishing_id", None)
        if item.get("offset") is None:
            # Only a message that was read may have one.
            item.pop("timestamp", None)
        delay_once(item)
        if "x-stream-filter-value" in (item.get("headers") or {}):
            # It cannot have spaces around it.
            item["headers"]["x-stream-filter-value"] = "north,south"
    if any(DELAYS & set(item) for item in envelope.get("messages", [])):
        # A delayed message has no offset that could be expected.
        query.pop("expected_offset", None)
        envelope.pop("expected_offset", None)
    given = [place for place in (query, envelope) if PUBLISHER_OPTIONS & set(place)]
    for place in given[1:]:
        for option in PUBLISHER_OPTIONS:
            place.pop(option, None)
    for place in given[:1]:
        place.setdefault("publisher", "fuzz")
        place["publishing_id"] = min(int(place.get("publishing_id", 1)), 2**53 - 10_001)
    if case.media_type not in ("text/plain", "application/octet-stream"):
        for option in ("key", "routing_key", *DELAYS):
            query.pop(option, None)
    delay_once(query)
    if DELAYS & set(query):
        query.pop("expected_offset", None)
    drop_unfit_fields(case)
    give_one_kind_of_key(case, envelope.get("messages", []))


def drop_unfit_fields(case):
    """Only a body of plain JSON has fields to name, and a key is given once."""
    has_body = not isinstance(case.body, NotSet) and bool(case.body)
    is_json = has_body and case.media_type in ("application/json", "application/x-ndjson")
    if not is_json or "key" in case.query:
        for option in ("key_field", "messages_field"):
            case.query.pop(option, None)


KEY_NUMBERS = itertools.count()


def give_one_kind_of_key(case, messages):
    """An idempotency key is in the header, the query or the messages, is limited in bytes, and names one message."""
    places = [(case.headers or {}, "Varve-Idempotency-Key"), (case.query, "idempotency_key")]
    whole = [(place, name) for place, name in places if name in place]
    own = [(item, "idempotency_key") for item in messages if item.get("idempotency_key") is not None]
    kept = whole[:1] or own
    for place, name in (*whole, *own):
        del place[name]
    for place, name in kept:
        place[name] = f"key-{next(KEY_NUMBERS)}"


def delay_once(asked):
    """A delay is given once, and a time is none further away than ten years."""
    if "delay" in asked:
        asked["delay"] = "1m"
        asked.pop("delay_ms", None)
        asked.pop("deliver_at", None)
    elif "delay_ms" in asked:
        asked.pop("deliver_at", None)
    elif "deliver_at" in asked:
        asked["deliver_at"] = "2033-01-01T00:00:00Z"
