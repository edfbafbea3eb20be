"""The recipes of docs/localstack.md: python3 test_retention_and_delays.py"""

import time
import unittest
import uuid

from varve_http import Json, call, path_of


class RetentionAndDelays(unittest.TestCase):
    def declare(self, settings: Json) -> None:
        self.stream = f"test-{uuid.uuid4().hex}"
        self.messages = path_of("streams", self.stream, "messages")
        call("PUT", path_of("streams", self.stream), body=settings)
        self.addCleanup(call, "DELETE", path_of("streams", self.stream))

    def publish(self, *messages: Json) -> None:
        call("POST", self.messages, body={"messages": messages})

    def read(self) -> Json:
        return call("GET", self.messages, {"from": 0})

    def test_retention_by_age(self) -> None:
        self.declare({"max_age": "1s"})
        self.publish({"text": "old"})
        time.sleep(2)
        # This starts a new segment, so the old one can go.
        self.publish({"text": "new"})

        page = self.read()
        self.assertEqual([message["text"] for message in page["messages"]], ["new"])
        self.assertEqual(page["gap"]["missing"], 1)

    def test_retention_by_length(self) -> None:
        self.declare({"max_length": 10, "segment_max_bytes": 1024})
        # Each batch fills a segment.
        batch = [{"text": "x" * 200}] * 10
        for _ in range(3):
            self.publish(*batch)

        page = self.read()
        self.assertEqual(len(page["messages"]), 10)
        self.assertEqual(page["gap"]["missing"], 20)

    def test_long_delay(self) -> None:
        week_ms = 7 * 24 * 3600 * 1000
        self.declare({})
        self.publish({"text": "reminder", "key": "ada", "delay_ms": week_ms})

        [held] = call("GET", path_of("delayed"), {"stream": self.stream})["items"]
        self.assertEqual(held["due"] - held["held_at"], week_ms)
        self.assertEqual(self.read()["messages"], [])

        # To skip the wait, fetch the message, cancel it, and publish it without the delay.
        message = call("GET", path_of("delayed", held["id"]))["message"]
        call("DELETE", path_of("delayed", held["id"]))
        self.publish(message)

        [delivered] = self.read()["messages"]
        self.assertEqual((delivered["key"], delivered["text"]), ("ada", "reminder"))


if __name__ == "__main__":
    unittest.main()
