"""Handshakes of the peer protocol (docs/internals/peer-protocol.md), for tests that pose as node 3."""
import struct

from cluster import Node
from levels import constant

HELLO, WELCOME, REFUSED = 1, 2, 3
NEWEST_WIRE = constant("raft/link/frames.h", "FRAME_VERSION_MAX")


def crc32c(data: bytes) -> int:
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ 0x82F63B78 * (crc & 1)
    return crc ^ 0xFFFFFFFF


def greeting(cluster_id: str, to: Node, kind: int, code: int = 0, wire: int = NEWEST_WIRE) -> bytes:
    head = struct.pack("<8s4H16s3Q2H", b"HFPEER\r\n", kind, 1, wire, code, bytes.fromhex(cluster_id), 3, to.id, 1, 0, 0)
    tail = struct.pack("<3Q", 1, 0, 0)
    return head + struct.pack("<I", crc32c(head + tail)) + tail
