"""A worker with the Python client's threads: python_worker.py SOCKET HANDLERS [PREFETCH]"""

from __future__ import annotations

import os
import sys
import threading
import time
from typing import Any

import fairlead_client


def handle(message: fairlead_client.Message) -> None:
    began = time.time_ns() // 1000
    number, sleep, _ = message.data.split(b" ", 2)
    if int(sleep):
        time.sleep(int(sleep) / 1e6)
    os.write(1, b"%s %d %d\n" % (number, began, time.time_ns() // 1000))


def stop_at_end_of_input(stop: threading.Event) -> None:
    while os.read(0, 64):
        pass
    stop.set()


def main() -> None:
    options: dict[str, Any] = {"prefetch": int(sys.argv[3])} if len(sys.argv) > 3 else {}
    worker = fairlead_client.Worker("default", handle, socket=sys.argv[1], concurrency=int(sys.argv[2]), **options)
    print("ready", flush=True)
    os.read(0, 1)
    stop = threading.Event()
    threading.Thread(target=stop_at_end_of_input, args=[stop], daemon=True).start()
    fairlead_client.run(worker, stop=stop)


if __name__ == "__main__":
    main()
