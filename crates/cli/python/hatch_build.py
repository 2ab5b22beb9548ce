"""Puts the program into the wheel. PERJURY_PROGRAM may name one that is compiled already."""

import json
import os
import platform
import re
import shutil
import subprocess
import sys
import sysconfig

from hatchling.builders.hooks.plugin.interface import BuildHookInterface


def compile_program(package: str) -> str:
    """Compiles the program from the sources around this package, and returns its path."""
    cargo = shutil.which("cargo")
    if cargo is None:
        raise SystemExit("To build Perjury, install Rust (https://rustup.rs), then try again.")
    build = [cargo, "build", "--release", "--locked"]
    # First, so that a missing tool is named within seconds.
    tools = [*build, "--quiet", "--package=perjury-toolchain", "--features=openssl"]
    # With its own OpenSSL, so that the wheel needs no library of the system.
    program = [*build, "--package=perjury", "--features=tls-vendored", "--message-format=json-render-diagnostics"]
    for command in (tools, program):
        built = subprocess.run(command, cwd=package, stdout=subprocess.PIPE, text=True, check=False)
        if built.returncode != 0:
            raise SystemExit(built.returncode)
    paths = (json.loads(line).get("executable") for line in built.stdout.splitlines())
    return str(next(path for path in paths if path))


class CarryProgram(BuildHookInterface):
    def initialize(self, version, build_data):
        program = os.environ.get("PERJURY_PROGRAM") or compile_program(self.root)
        build_data["force_include"][program] = "perjury/bin/perjury"
        build_data["pure_python"] = False
        # Any Python 3, but only this platform.
        # Python for macOS may be built for both processors, and the program is not.
        system = f"macosx-11.0-{platform.machine()}" if sys.platform == "darwin" else sysconfig.get_platform()
        build_data["tag"] = "py3-none-" + re.sub(r"\W", "_", system)
