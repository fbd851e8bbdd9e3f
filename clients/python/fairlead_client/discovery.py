"""Where the agent is when neither the caller nor FAIRLEAD_SOCKET says."""

from __future__ import annotations

import os
import stat

DEFAULT_SOCKET = "/run/fairlead/agent.sock"

_seen: set[str] = set()


def discover() -> str:
    """Return the default socket, or else that of this user's ``fairlead run --dev``.

    A process that has seen the default socket stays with it, so that it does not drift to a dev agent while the real one restarts.
    """
    if DEFAULT_SOCKET in _seen or os.path.exists(DEFAULT_SOCKET):
        _seen.add(DEFAULT_SOCKET)
        return DEFAULT_SOCKET
    return dev_socket() or DEFAULT_SOCKET


def dev_socket() -> str | None:
    """Return the socket that a dev agent has announced, unless another user could have planted it."""
    user = os.geteuid()
    folder = os.path.join(os.environ.get("TMPDIR") or "/tmp", f"fairlead-dev-{user}")
    try:
        info = os.lstat(folder)
        if not stat.S_ISDIR(info.st_mode) or info.st_uid != user or info.st_mode & 0o077:
            return None
        target = os.readlink(os.path.join(folder, "agent.sock"))
        return target if os.path.isabs(target) and os.stat(target).st_uid == user else None
    except OSError:
        return None
