"""What the app's views would do."""

import time

from .tasks import render


def order_reports() -> str:
    """Enqueue a flood and then one more report, and return the id of that one's result."""
    for number in range(1, 201):
        render.enqueue(account="acme", number=number)
    return str(render.enqueue(account="globex", number=1).id)


def wait_for_report(result_id: str) -> str:
    result = render.get_result(result_id)
    while not result.is_finished:
        time.sleep(0.1)
        result.refresh()
    return f"{result.status}: {result.return_value}"
