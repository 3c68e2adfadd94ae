"""The driver of etcd3, which uses gRPC. A client has one address."""

from urllib.parse import urlsplit

import etcd3
from driver import User, describe, in_background, serve


def pair_of(value, kv):
    return {"value": value.decode(), "createRevision": kv.create_revision, "modRevision": kv.mod_revision, "version": kv.version}


class Etcd3User(User):
    def __init__(self, user, settings):
        super().__init__(user, settings)
        [url] = map(urlsplit, settings["endpoints"])
        self.client = etcd3.client(
            url.hostname,
            url.port,
            ca_cert=settings.get("authorityFile"),
            timeout=settings["timeoutMs"] / 1000,
            # Otherwise all users of one address would share a connection.
            grpc_options=[("grpc.use_local_subchannel_pool", 1)],
        )
        self.watch("busy", settings["key"])
        self.watch("quiet", settings["quietKey"])
        lease = self.client.lease(settings["ttlSeconds"])
        self.lease = lease.id
        in_background(self.keep_renewing, lambda: lease.refresh()[0].TTL)

    def watch(self, name, key):
        def on_response(response):
            if isinstance(response, Exception):
                return self.report_loss(f"{name} watch", describe(response))
            for event in response.events:
                self.report_change(name, pair_of(event.value, event))

        self.client.add_watch_callback(key, on_response)

    def call(self, kind, value):
        client, key = self.client, self.settings["key"]
        if kind == "put":
            return {"revision": client.put(key, value).header.revision}
        if kind == "txn":
            _, [response] = client.transaction(compare=[], success=[client.transactions.put(key, value)], failure=[])
            return {"revision": response.response_put.header.revision}
        response = client.get_response(key)
        return {"revision": response.header.revision, "pairs": [pair_of(kv.value, kv) for kv in response.kvs]}


serve(Etcd3User)
