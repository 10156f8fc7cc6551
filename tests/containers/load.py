"""Sends queries and changes to the members while a scenario runs, and judges every answer.

Each change adds a record with a new name, so a later query shows whether a pod has that change.
"""

import itertools
import random
import socket
import struct
import threading
import time
from collections import Counter
from enum import Enum

from machine import SLOWDOWN, attempt, check, until

# The time that a running member may take to serve a confirmed change.
PROPAGATION_S = 3 * SLOWDOWN

CHANGE_NUMBERS = itertools.count()


class Outcome(Enum):
    ANSWERED = "answered"
    UNANSWERED = "unanswered"
    REFUSED = "REFUSED"
    # Any other response without an address.
    EMPTY = "empty"
    # A ready pod lacks a confirmed change, although the cluster has a leader.
    STALE = "stale"


def query(server, name, port=53):
    """Sends a query of type A, and repeats it once if there is no response."""
    labels = b"".join(bytes([len(label)]) + label.encode() for label in name.split("."))
    message = struct.pack("!6H", random.getrandbits(16), 0, 1, 0, 0, 0) + labels + b"\0\0\1\0\1"
    for _ in range(2):
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as udp:
            udp.settimeout(SLOWDOWN)
            try:
                udp.connect((server, port))
                udp.send(message)
                _, flags, _, answers = struct.unpack("!4H", udp.recv(512)[:8])
            except OSError:
                continue
        return Outcome.REFUSED if flags & 15 == 5 else Outcome.ANSWERED if answers else Outcome.EMPTY
    return Outcome.UNANSWERED


class Load:
    """The load of one scenario. On exit, it checks the answers and that every pod has every confirmed change."""

    def __init__(self, members):
        self.members = members
        # The time and the record's name of each confirmed change.
        self.confirmed = []
        # The outcomes for each pod, and for the Service.
        self.outcomes = {target: Counter() for target in [*members.NAMES, "Service"]}
        self.wrong = []
        self.stopped = threading.Event()
        tasks = [(self.change,), (self.query_service,), *((self.query_pod, name) for name in members.NAMES)]
        self.threads = [threading.Thread(target=self.repeat, args=task, daemon=True) for task in tasks]

    def repeat(self, task, *arguments):
        while not self.stopped.wait(0.1):
            task(*arguments)

    def change(self):
        ready = [name for name, pod in self.members.pods.items() if pod.is_ready]
        if ready:
            name = f"change-{next(CHANGE_NUMBERS)}.shop.example"
            command = f"exec gslbctl --context prod/{random.choice(ready)}.toml record set {name} A 192.0.2.1"
            if attempt(command, timeout_s=10).returncode == 0:
                self.confirmed.append((time.monotonic(), name))
            self.stopped.wait(0.4)

    def due_change(self):
        """Returns the newest change that all ready pods must serve. Returns `None` without recent proof of a leader."""
        now = time.monotonic()
        due = [name for at, name in self.confirmed if PROPAGATION_S < now - at < 2 * PROPAGATION_S]
        return due[-1] if due else None

    def record(self, target, outcome):
        self.outcomes[target][outcome] += 1
        if outcome not in (Outcome.ANSWERED, Outcome.UNANSWERED):
            self.wrong.append(f"{time.strftime('%T', time.gmtime())} {target} {outcome.value}")

    def query_service(self):
        self.record("Service", query(self.members.service, "www.shop.example"))

    def query_pod(self, name):
        """Queries a pod directly. A pod that is not ready may be silent or behind, but must not deny a name."""
        pod = self.members.pods.get(name)
        if not pod or not pod.address:
            return
        outcome = query(pod.address, "www.shop.example")
        self.record(name, outcome)
        if outcome == Outcome.ANSWERED and pod.is_ready and (change := self.due_change()):
            outcome = query(pod.address, change)
            self.record(name, Outcome.STALE if outcome == Outcome.EMPTY else outcome)

    def await_changes(self, count=10):
        goal = len(self.confirmed) + count
        until(f"{count} more confirmed changes", lambda: len(self.confirmed) >= goal)

    def await_queries(self, target, count=10):
        goal = self.outcomes[target].total() + count
        until(f"{count} more queries to {target}", lambda: self.outcomes[target].total() >= goal)

    def missing_changes(self):
        pods = self.members.pods.values()
        is_served = lambda name: all(query(pod.address, name) == Outcome.ANSWERED for pod in pods)
        return [name for _, name in self.confirmed if not is_served(name)]

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        self.await_changes()
        return self

    def __exit__(self, error, *_):
        try:
            if not error:
                self.members.await_healthy()
                self.await_changes()
        finally:
            self.stop()
        if not error:
            until("all pods to serve all changes", lambda: not check(not (lost := self.missing_changes()), lost), 30)
            print("  no confirmed change is lost")
            check(not self.wrong, f"{len(self.wrong)} wrong answers")

    def stop(self):
        self.stopped.set()
        for thread in self.threads:
            thread.join()
        total, service = sum(self.outcomes.values(), Counter()), self.outcomes["Service"]
        wrong = ", ".join(f"{total[kind]} {kind.value}" for kind in [Outcome.REFUSED, Outcome.EMPTY, Outcome.STALE])
        print(f"  {total.total()} queries: {wrong}; {len(self.confirmed)} confirmed changes")
        print(f"  {service[Outcome.UNANSWERED]} of the {service.total()} queries to the Service had no response")
        if self.wrong:
            print(f"  first wrong answer: {self.wrong[0]}; last: {self.wrong[-1]}")
