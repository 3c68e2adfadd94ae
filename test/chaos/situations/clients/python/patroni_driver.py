"""The driver of Patroni's store. Each user is the primary of its own scope, and a call is one turn of its HA loop."""

import threading
from concurrent.futures import Future
from urllib.parse import urlsplit
from uuid import uuid4

from driver import User, describe, serve
from patroni.dcs.etcd3 import Etcd3

DEFAULTS = {"ttl": 30, "loop_wait": 10, "retry_timeout": 10}


class PatroniUser(User):
    def __init__(self, user, settings):
        super().__init__(user, settings)
        endpoints = settings["endpoints"]
        is_direct = len(endpoints) > 1
        home = endpoints[settings["home"] if is_direct else 0]
        url = urlsplit(home)
        config = {"scope": uuid4().hex, "name": "primary", "protocol": url.scheme, "host": url.netloc, **DEFAULTS}
        if "authorityFile" in settings:
            config["cacert"] = settings["authorityFile"]
        if not is_direct:
            config["use_proxies"] = True
        self.store = Etcd3(config)
        self.store.get_cluster()
        if not self.store.attempt_to_acquire_leader():
            raise RuntimeError("Patroni has not got its leader key")
        # The first address in this list is the one that Patroni uses.
        known = self.store._client.machines_cache
        if known[0] != home or set(known) != set(endpoints):
            raise RuntimeError(f"Patroni uses {known}, but it should know {endpoints} and begin at {home}")
        self.lease = self.store._lease
        self.turn_lock = threading.Lock()
        self.turn = None

    def call(self, kind, value):
        """A call that arrives during a turn shares the result of that turn."""
        with self.turn_lock:
            is_first = self.turn is None or self.turn.done()
            if is_first:
                self.turn = Future()
            turn = self.turn
        if is_first:
            try:
                turn.set_result(self.run_turn())
            except Exception as error:
                self.report_loss("lease", f"would demote PostgreSQL: {describe(error)}")
                turn.set_exception(error)
        return turn.result()

    def run_turn(self):
        if self.store.get_cluster().is_unlocked():
            self.report_loss("lease", "would demote PostgreSQL if a replica were faster: the leader key has expired")
            if not self.store.attempt_to_acquire_leader():
                raise RuntimeError("Patroni has not got its leader key again")
        elif not self.store.update_leader(None):
            raise RuntimeError("the leader key was not updated")
        return {"revision": 0}


serve(PatroniUser)
