"""Puts each line of the input as a key with Rust's etcd-client, and prints one line with the result."""
import asyncio
import sys

from etcd_client import Client


async def main(url):
    async with Client([url]).connect() as store:
        for line in sys.stdin:
            try:
                await store.put(line.strip().encode(), b"value")
                print("ok", flush=True)
            except Exception as error:
                print(repr(error), flush=True)


asyncio.run(main(sys.argv[1]))
