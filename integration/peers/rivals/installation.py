"""Finds the programs and libraries of the other queues, or installs pinned versions of them into a cache."""

from __future__ import annotations

import os
import re
import shutil
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path


class SetupError(Exception):
    """Something that the run needs is missing. No trial has begun."""


def read_output(*command: str | Path) -> str:
    """Run a program, and return what it printed."""
    try:
        return subprocess.check_output(command, text=True).strip()
    except (OSError, subprocess.CalledProcessError) as error:
        raise SetupError(f"cannot run {command[0]}: {error}") from error


def read_version(*command: str | Path, after: str = "") -> str:
    """Return the first version that a program prints, directly after the given text."""
    output = read_output(*command)
    found = re.search(after + r"(\d+\.\d+[\w.+-]*)", output)
    if not found:
        raise SetupError(f"{command[0]} printed '{output}', which has no version: check that it is the right program")
    return found[1]


def check_program(path: str | Path, variable: str) -> Path:
    """Return the absolute path of a program that the user named in a variable."""
    found = shutil.which(path)
    if not found:
        raise SetupError(f"{path} is not a program: correct {variable}")
    return Path(found).absolute()


def find_cache() -> Path:
    """Return the folder for what this module installs."""
    if given := os.environ.get("RIVALS_CACHE"):
        return Path(given).absolute()
    if not shutil.which("go"):
        raise SetupError("Go is missing, and its cache would hold the other queues: install Go, or set RIVALS_CACHE to a folder")
    return Path(read_output("go", "env", "GOCACHE"), "fairlead-rivals")


def install_once(package: str, commands: Callable[[Path], list[list[str | Path]]], path: str | None = None) -> Path:
    """Return a package's folder in the cache. The commands fill it, unless they have succeeded before."""
    home = find_cache() / re.sub("[=@]+", "-", package)
    marker = home / ".installed"
    try:
        if not marker.exists():
            print(f"installing {package} into {home}", file=sys.stderr)
            shutil.rmtree(home, ignore_errors=True)
            home.parent.mkdir(parents=True, exist_ok=True)
            for command in commands(home):
                subprocess.run(command, check=True, stdout=sys.stderr, env={**os.environ, "PATH": path or os.environ["PATH"]})
            marker.touch()
    except (OSError, subprocess.CalledProcessError) as error:
        raise SetupError(f"cannot install {package}: {error}") from error
    return home


def install_python(package: str) -> Path:
    """Return the Python of a virtual environment that has the package."""
    home = install_once(package, lambda home: [[sys.executable, "-m", "venv", home], [home / "bin/python", "-m", "pip", "install", "--quiet", package]])
    return home / "bin/python"


def install_npm(package: str, node: Path) -> Path:
    """Return a node_modules that has the package."""
    path = f"{node.parent}:{os.environ['PATH']}"
    if not shutil.which("npm", path=path):
        raise SetupError(f"npm is missing, and {package} needs it: install it beside {node} or on PATH")
    flags = ["--loglevel=error", "--no-audit", "--no-fund", "--ignore-scripts"]
    return install_once(package, lambda home: [["npm", "install", *flags, "--prefix", home, package]], path) / "node_modules"


def find_program(name: str, package: str) -> Path:
    """Return the program in the variable of that name, or else that of a conda-forge package, or else the one on PATH."""
    variable = name.upper()
    if given := os.environ.get(variable):
        return check_program(given, variable)
    if shutil.which("micromamba"):
        flags = ["--quiet", "--yes", "--override-channels", "--channel=conda-forge"]
        return install_once(package, lambda home: [["micromamba", "create", *flags, "--prefix", home, package]]) / "bin" / name
    if found := shutil.which(name):
        return Path(found).absolute()
    raise SetupError(f"{name} is missing: put it on PATH, set {variable} to it, or install micromamba, which then installs {package}")
