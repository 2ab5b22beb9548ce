"""The command `perjury`: replaces this process with the program."""

import os
import sys

from perjury import PROGRAM


def main() -> None:
    """Runs the program with the arguments of this process."""
    # `check --spark` needs the Python that has this package.
    os.environ.setdefault("PYSPARK_DRIVER_PYTHON", sys.executable)
    os.execv(PROGRAM, ["perjury", *sys.argv[1:]])


if __name__ == "__main__":
    main()
