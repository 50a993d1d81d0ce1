"""Parts of the tracker and peer protocols, for tests that act as a peer."""

import hashlib
import json
import socket
from typing import Any

from tests.support.harness.client import Answer, request
from tests.support.harness.processes import Node


def infohash_of(metainfo: dict[str, Any]) -> str:
    """Computes the info hash from Uber Kraken's JSON metainfo."""
    info = metainfo["Info"]
    sums = "".join(f"i{piece}e" for piece in info["PieceSums"] or [])
    return hashlib.sha1(f"d6:Lengthi{info['Length']}e4:Name64:{info['Name']}11:PieceLengthi{info['PieceLength']}e9:PieceSumsl{sums}ee".encode()).hexdigest()


def announce(node: Node, digest: str, infohash: str, peer_number: int, complete: bool, ip: str = "127.0.0.99", port: int = 1) -> Answer:
    """Announces a peer as an Uber Kraken agent does. Every byte of the peer ID is `peer_number`."""
    peer = {"peer_id": [peer_number] * 20, "ip": ip, "port": port, "origin": False, "complete": complete}
    body = {"name": digest.split(":")[1], "digest": digest, "info_hash": list(bytes.fromhex(infohash)), "peer": peer}
    return request("POST", node.host, 15003, f"/announce/{infohash}", body=json.dumps(body), headers={"Content-Type": "application/json"})


def varint(value: int) -> bytes:
    out = b""
    while value > 0x7F:
        out += bytes([value & 0x7F | 0x80])
        value >>= 7
    return out + bytes([value])


def field(number: int, value: bytes) -> bytes:
    """A string or message in a protocol buffer."""
    return varint(number << 3 | 2) + varint(len(value)) + value


def read_exactly(peer: socket.socket, size: int) -> bytes:
    data = b""
    while len(data) < size:
        part = peer.recv(size - len(data))
        if not part:
            raise ConnectionError("closed")
        data += part
    return data
