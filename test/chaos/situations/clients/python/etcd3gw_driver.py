"""The driver of OpenStack's etcd3gw, which uses JSON. A client has one address.

etcd3gw does not tell a program that a watch has ended. So this driver reports no lost watch, and the watch goes silent.
"""

from base64 import b64decode, b64encode
from urllib.parse import urlsplit

import etcd3gw
from driver import User, in_background, serve


def encode(text):
    return b64encode(text.encode()).decode()


def pair_of(value, kv):
    return {
        "value": value.decode(),
        "createRevision": int(kv["create_revision"]),
        "modRevision": int(kv["mod_revision"]),
        "version": int(kv["version"]),
    }


class Etcd3gwUser(User):
    def __init__(self, user, settings):
        super().__init__(user, settings)
        [url] = map(urlsplit, settings["endpoints"])
        self.client = etcd3gw.client(
            url.hostname,
            url.port,
            protocol=url.scheme,
            ca_cert=settings.get("authorityFile"),
            timeout=settings["timeoutMs"] / 1000,
        )
        for name, key in (("busy", settings["key"]), ("quiet", settings["quietKey"])):
            events, _ = self.client.watch(key)
            in_background(self.follow, name, events)
        lease = self.client.lease(settings["ttlSeconds"])
        self.lease = lease.id
        in_background(self.keep_renewing, lease.refresh)

    def follow(self, name, events):
        for event in events:
            self.report_change(name, pair_of(event["kv"].get("value", b""), event["kv"]))

    def call(self, kind, value):
        client, key = self.client, encode(self.settings["key"])
        put = {"key": key, "value": encode(value)}
        # The methods put and get make the same requests with post, but they drop the revision of the response.
        if kind == "put":
            response = client.post(client.get_url("/kv/put"), json=put)
        elif kind == "txn":
            response = client.transaction({"compare": [], "success": [{"request_put": put}], "failure": []})
        else:
            response = client.post(client.get_url("/kv/range"), json={"key": key})
        pairs = [pair_of(b64decode(kv.get("value", "")), kv) for kv in response.get("kvs", [])]
        return {"revision": int(response["header"]["revision"]), "pairs": pairs}


serve(Etcd3gwUser)
