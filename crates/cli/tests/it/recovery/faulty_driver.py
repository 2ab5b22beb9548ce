"""Stands in for `java`, and gives Perjury's Java driver the defect that DEFECT names."""

import json
import os
import subprocess
import sys
import threading
from collections import Counter

DEFECT, COMMAND = os.environ["DEFECT"], [os.environ["REAL_JAVA"], *sys.argv[1:]]
if COMMAND[-1] != "Driver":
    os.execvp(COMMAND[0], COMMAND)
driver = subprocess.Popen(COMMAND, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, bufsize=1)
printing = threading.Lock()


def answer(message):
    with printing:
        print(json.dumps(message), flush=True)


def pass_requests():
    sends = Counter()
    for line in sys.stdin:
        request = json.loads(line)
        sends[request.get("client")] += request["op"] == "send"
        if DEFECT == "broken-producer" and request["op"] == "send" and sends[request["client"]] > 20:
            refusal = {"code": "RecordTooLargeException", "message": "planted"}
            answer({"id": request["id"], "results": [refusal] * len(request["records"])})
        else:
            driver.stdin.write(line)
    driver.stdin.close()


threading.Thread(target=pass_requests, daemon=True).start()
for line in driver.stdout:
    message = json.loads(line)
    if DEFECT == "stalled-consumer" and "records" in message:
        message["records"] = [one for one in message["records"] if one["offset"] < 20]
    if DEFECT == "missing-partition" and "records" in message:
        message["records"] = [one for one in message["records"] if one["partition"] != 0]
        for event in message.get("events", []):
            event["partitions"] = [one for one in event["partitions"] if one != 0]
    answer(message)
