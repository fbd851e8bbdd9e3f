"""A worker that sends up to 32 jobs to a model in one call."""

from __future__ import annotations

import asyncio
import os

from batcher import Batcher

from fairlead_client import Message, work

BATCH_SIZE = 32


async def embed(texts: list[str]) -> list[list[int]]:
    """Stand in for a model that returns one vector for each text, and refuses a call that contains an empty text."""
    print(f"one call for {len(texts)}", flush=True)
    await asyncio.sleep(0.1)
    if "" in texts:
        raise ValueError("the model refuses empty texts")
    return [[len(text), len(text.split())] for text in texts]


batcher = Batcher(embed, size=BATCH_SIZE, wait=float(os.environ.get("BATCH_WAIT", "0.05")))


@work("embeddings", concurrency=2 * BATCH_SIZE)  # the next batch fills during a call
async def handle(message: Message) -> None:
    text = message.data.decode()
    if message.attempt == 1:
        message.output = await batcher.submit(text)
    else:  # a retry runs alone, so that one bad input cannot fail the other jobs again
        message.output = (await embed([text]))[0]
