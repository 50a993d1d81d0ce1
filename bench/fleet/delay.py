"""Holds every packet that is routed to a TUN device, for kernels without netem: delay.py DEVICE SECONDS"""

import collections
import contextlib
import fcntl
import os
import struct
import sys
import time

TUNSETIFF, TUNSETOFFLOAD = 0x400454CA, 0x400454D0
IFF_TUN, IFF_NO_PI, IFF_VNET_HDR = 0x1, 0x1000, 0x4000
TUN_F_CSUM, TUN_F_TSO4 = 0x1, 0x2
TICK_SECONDS = 0.0005  # waking up for every packet would cost a whole core


def main(device: str, seconds: float) -> None:
    tun = os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK)
    fcntl.ioctl(tun, TUNSETIFF, struct.pack("16sH22x", device.encode(), IFF_TUN | IFF_NO_PI | IFF_VNET_HDR))
    fcntl.ioctl(tun, TUNSETOFFLOAD, TUN_F_CSUM | TUN_F_TSO4)
    print("ready", flush=True)
    queue: collections.deque[tuple[float, bytes]] = collections.deque()
    while True:
        with contextlib.suppress(BlockingIOError):
            while packet := os.read(tun, 66_000):
                queue.append((time.monotonic() + seconds, packet))
        now = time.monotonic()
        while queue and queue[0][0] <= now:
            os.write(tun, queue.popleft()[1])
        time.sleep(TICK_SECONDS)


if __name__ == "__main__":
    main(sys.argv[1], float(sys.argv[2]))
