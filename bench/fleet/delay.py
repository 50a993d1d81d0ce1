"""Holds every packet that is routed to a TUN device, for kernels without netem: delay.py DEVICE SECONDS"""

import collections
import fcntl
import os
import select
import struct
import sys
import time

TUNSETIFF, TUNSETOFFLOAD = 0x400454CA, 0x400454D0
IFF_TUN, IFF_NO_PI, IFF_VNET_HDR = 0x1, 0x1000, 0x4000
TUN_F_CSUM, TUN_F_TSO4 = 0x1, 0x2


def main(device: str, seconds: float) -> None:
    tun = os.open("/dev/net/tun", os.O_RDWR)
    fcntl.ioctl(tun, TUNSETIFF, struct.pack("16sH22x", device.encode(), IFF_TUN | IFF_NO_PI | IFF_VNET_HDR))
    fcntl.ioctl(tun, TUNSETOFFLOAD, TUN_F_CSUM | TUN_F_TSO4)
    print("ready", flush=True)
    queue: collections.deque[tuple[float, bytes]] = collections.deque()
    while True:
        timeout = queue[0][0] - time.monotonic() if queue else None
        if timeout is not None and timeout <= 0:
            os.write(tun, queue.popleft()[1])
        elif select.select([tun], [], [], timeout)[0]:
            queue.append((time.monotonic() + seconds, os.read(tun, 1 << 17)))


if __name__ == "__main__":
    main(sys.argv[1], float(sys.argv[2]))
