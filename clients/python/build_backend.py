"""Builds the package with the standard library alone (PEP 517 and PEP 660), so that installing from a clone needs no package index."""

from __future__ import annotations

import ast
import hashlib
import io
import re
import tarfile
import zipfile
from base64 import urlsafe_b64encode
from pathlib import Path

ROOT = Path(__file__).resolve().parent
PACKAGE = "fairlead_client"
TAG = "py3-none-any"
FILE_MODE = 0o100644


def build_wheel(wheel_directory: str, config_settings: object = None, metadata_directory: object = None) -> str:
    return _wheel(wheel_directory, _sources())


def build_editable(wheel_directory: str, config_settings: object = None, metadata_directory: object = None) -> str:
    return _wheel(wheel_directory, {f"{PACKAGE}.pth": bytes(ROOT)})


def build_sdist(sdist_directory: str, config_settings: object = None) -> str:
    files = {name: (ROOT / name).read_bytes() for name in ("pyproject.toml", "build_backend.py", _setting("readme"))}
    name = f"{_stem()}.tar.gz"
    with tarfile.open(Path(sdist_directory, name), "w:gz") as archive:
        for path, data in {**files, **_sources(), **_license(""), "PKG-INFO": _metadata()}.items():
            entry = tarfile.TarInfo(f"{_stem()}/{path}")
            entry.size = len(data)
            archive.addfile(entry, io.BytesIO(data))
    return name


def _setting(key: str) -> str:
    """Return a one-line string of pyproject.toml. Python has no TOML parser before 3.11."""
    found = re.search(rf"^{key} = (.*)$", (ROOT / "pyproject.toml").read_text("utf-8"), re.MULTILINE)
    if found is None:
        raise ValueError(f"pyproject.toml has no {key}")
    return str(ast.literal_eval(found[1]))


def _extras() -> dict[str, list[str]]:
    """Return the optional dependencies, each a list on one line."""
    section = (ROOT / "pyproject.toml").read_text("utf-8").partition("[project.optional-dependencies]\n")[2].partition("\n\n")[0]
    return {name: ast.literal_eval(listed) for name, listed in re.findall(r"^(\w+) = (.*)$", section, re.MULTILINE)}


def _stem() -> str:
    return f"{PACKAGE}-{_setting('version')}"


def _sources() -> dict[str, bytes]:
    paths = [*sorted((ROOT / PACKAGE).rglob("*.py")), ROOT / PACKAGE / "py.typed"]
    return {path.relative_to(ROOT).as_posix(): path.read_bytes() for path in paths}


def _license(folder: str) -> dict[str, bytes]:
    """Return the license: an sdist has its own, and a clone the repository's."""
    for path in (ROOT / "LICENSE", ROOT.parent.parent / "LICENSE"):
        if path.exists():
            return {f"{folder}LICENSE": path.read_bytes()}
    return {}


def _metadata() -> bytes:
    keys = {"Name": "name", "Version": "version", "Summary": "description", "License": "license", "Requires-Python": "requires-python"}
    lines = ["Metadata-Version: 2.2", *(f"{field}: {_setting(key)}" for field, key in keys.items()), "Description-Content-Type: text/markdown"]
    for extra, requirements in _extras().items():
        lines += [f"Provides-Extra: {extra}", *(f'Requires-Dist: {requirement}; extra == "{extra}"' for requirement in requirements)]
    return "\n".join([*lines, "", ""]).encode() + (ROOT / _setting("readme")).read_bytes()


def _wheel(folder: str, content: dict[str, bytes]) -> str:
    info = f"{_stem()}.dist-info/"
    files = {**content, **_license(info), f"{info}METADATA": _metadata()}
    files[f"{info}WHEEL"] = f"Wheel-Version: 1.0\nGenerator: fairlead\nRoot-Is-Purelib: true\nTag: {TAG}\n".encode()
    record = "".join(f"{path},sha256={_digest(data)},{len(data)}\n" for path, data in files.items())
    files[f"{info}RECORD"] = f"{record}{info}RECORD,,\n".encode()
    name = f"{_stem()}-{TAG}.whl"
    with zipfile.ZipFile(Path(folder, name), "w") as archive:
        for path, data in files.items():
            entry = zipfile.ZipInfo(path)
            entry.external_attr = FILE_MODE << 16
            archive.writestr(entry, data, zipfile.ZIP_DEFLATED)
    return name


def _digest(data: bytes) -> str:
    return urlsafe_b64encode(hashlib.sha256(data).digest()).rstrip(b"=").decode()
