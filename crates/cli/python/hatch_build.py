"""Puts the program into the wheel: `cargo xtask wheel` compiles it and names it in PERJURY_PROGRAM."""

import os
import re
import sysconfig

from hatchling.builders.hooks.plugin.interface import BuildHookInterface


class CarryProgram(BuildHookInterface):
    def initialize(self, version, build_data):
        program = os.environ.get("PERJURY_PROGRAM")
        if not program:
            raise SystemExit("this package holds a compiled program: make it with `cargo xtask wheel`")
        build_data["force_include"][program] = "perjury/bin/perjury"
        build_data["pure_python"] = False
        # Any Python 3, but only this platform.
        build_data["tag"] = "py3-none-" + re.sub(r"\W", "_", sysconfig.get_platform())
