"""The worker. Turns, budgets, retries and results are the agent's business."""

import provider
from fairlead_client import Message, Snooze, work


@work("summaries", concurrency=3)
def summarize(message: Message) -> None:
    text = message.json()["text"]
    words = []
    try:
        for word in provider.summarize(message.key, text):
            if message.revoked.is_set():  # cancelled, or out of time
                return
            words.append(word)
            message.progress = {"words": len(words)}
    except provider.TooManyRequests as limit:
        message.cost = 0
        raise Snooze(limit.retry_after, str(limit), scope="key") from limit
    message.cost = provider.count_tokens(text) + len(words)
    message.output = {"summary": " ".join(words), "tokens": message.cost}
