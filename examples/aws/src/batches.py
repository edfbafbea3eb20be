"""Divides items among requests that have a limit on their number and on their size."""

from collections.abc import Callable, Iterable, Iterator


def batches[Item](
    items: Iterable[Item], count_max: int, bytes_max: int, size_of: Callable[[Item], int]
) -> Iterator[list[Item]]:
    """Keeps the order. An item above bytes_max is a batch of its own."""
    batch: list[Item] = []
    batch_bytes = 0
    for item in items:
        size = size_of(item)
        if batch and (len(batch) == count_max or batch_bytes + size > bytes_max):
            yield batch
            batch = []
            batch_bytes = 0
        batch.append(item)
        batch_bytes += size
    if batch:
        yield batch
