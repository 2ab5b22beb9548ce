"""Prints how many acknowledged records of a watch kcat does not read. Arguments: the bootstrap servers, and the history."""

import json
import subprocess
import sys

bootstrap, history = sys.argv[1:]
with open(history, encoding="utf-8") as file:
    header, *events = map(json.loads, file)
topic = header["plan"]["topic"]["topic"]
acknowledged = {
    step[2][1]
    for event in events
    if event["type"] == "ok" and event["f"] in ("send", "txn")
    for step in event["value"]
    if isinstance(step[2], list)
}
kcat = subprocess.run(
    ["kcat", "-C", "-e", "-q", "-b", bootstrap, "-t", topic], capture_output=True, text=True, check=False
)
if kcat.returncode != 0 and "Unknown topic" not in kcat.stderr:
    sys.exit(kcat.stderr)
read = {int(line.split()[0].removeprefix("v=")) for line in kcat.stdout.splitlines()}
print(len(acknowledged - read))
