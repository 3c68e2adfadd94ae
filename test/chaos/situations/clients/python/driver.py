"""What the drivers of the Python clients share. protocol.ts describes their input and their output."""

import json
import os
import sys
import threading
import time
import traceback

_output = threading.Lock()


def report(**line):
    with _output:
        sys.stdout.write(json.dumps(line) + "\n")
        sys.stdout.flush()


def describe(error):
    """Some clients raise a general error in place of the one that names the cause."""
    text = f"{type(error).__name__}: {error}"
    if getattr(error, "detail_text", None):
        text += f" {error.detail_text}"
    cause = error.__context__ or error
    if callable(getattr(cause, "details", None)):
        text = f"{type(error).__name__}: {cause.code().name} {cause.details()}"
    return text


def in_background(work, *arguments):
    """Runs the work in a new thread. An error in it ends the driver."""

    def run():
        try:
            work(*arguments)
        except BaseException:
            traceback.print_exc()
            os._exit(1)

    threading.Thread(target=run, daemon=True).start()


class User:
    """A user has its own client. A subclass sets `lease`, and has a method `call(kind, value)`."""

    def __init__(self, user, settings):
        self.user = user
        self.settings = settings

    def report_change(self, watch, pair):
        report(kind="change", user=self.user, watch=watch, pair=pair)

    def report_loss(self, what, reason):
        report(kind="lost", user=self.user, what=what, reason=reason)

    def keep_renewing(self, refresh):
        """Calls `refresh` after each third of the TTL, until the TTL that it returns says that the lease has expired."""
        interval = self.settings["ttlSeconds"] / 3
        last_error = "none"
        began = time.monotonic()
        while True:
            time.sleep(max(0, began + interval - time.monotonic()))
            began = time.monotonic()
            try:
                if refresh() <= 0:
                    return self.report_loss("lease", f"the lease has expired, and the last error was {last_error}")
            except Exception as error:
                last_error = describe(error)


def serve(user_class):
    users = {}

    def outcome_of(order):
        try:
            if order["kind"] != "open":
                return {"kind": "answer", "answer": users[order["user"]].call(order["kind"], order["value"])}
            user = users[order["id"]] = user_class(order["id"], order["settings"])
            return {"kind": "ready", "lease": str(user.lease)}
        except Exception as error:
            return {"kind": "failure", "reason": describe(error)}

    for line in sys.stdin:
        in_background(lambda order: report(id=order["id"], **outcome_of(order)), json.loads(line))
    # The threads of the clients would delay an ordinary exit. The lock keeps the last line whole.
    with _output:
        os._exit(0)
