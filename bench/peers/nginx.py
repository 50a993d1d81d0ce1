"""nginx serving one file."""

import contextlib
import os
import socket
import tempfile
from collections.abc import Iterator
from pathlib import Path

from bench.peers.process import serving

PORT = 8080
CONGESTION_CONTROL = b"reno"  # Kraken's choice on loopback: src/net/congestion.cc

CONFIG = """\
worker_processes 2;
daemon off;
user root;
pid {root}/pid;
events {{ worker_connections 512; }}
http {{
  access_log off;
  sendfile on;
  tcp_nopush on;
  client_body_temp_path {root}/temp;
  proxy_temp_path {root}/temp;
  fastcgi_temp_path {root}/temp;
  uwsgi_temp_path {root}/temp;
  scgi_temp_path {root}/temp;
  server {{ listen {address}{tls}; root {root}; }}
}}
"""
TLS = " ssl; ssl_certificate {0}/node.crt; ssl_certificate_key {0}/node.key; ssl_protocols TLSv1.3"


@contextlib.contextmanager
def nginx(host: str, content: bytes, certificates: str | None = None) -> Iterator[str]:
    """Serve `content` as /blob and yield the address. `certificates`, a directory from `kraken cert issue`, enables TLS."""
    address = f"{host}:{PORT}"
    with tempfile.TemporaryDirectory(prefix="kraken-nginx-") as root, socket.create_server((host, PORT)) as listener:
        Path(root, "blob").write_bytes(content)
        os.sync()  # keep writeback out of the measurement
        config = Path(root, "nginx.conf")
        config.write_text(CONFIG.format(root=root, address=address, tls=TLS.format(certificates) if certificates else ""), encoding="utf-8")
        # nginx has no directive for congestion control, but it adopts the listeners named in $NGINX, and connections inherit from them.
        listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_CONGESTION, CONGESTION_CONTROL)
        listener.setblocking(False)
        command = ["nginx", "-c", str(config), "-e", f"{root}/error.log"]
        with serving(command, host, PORT, pass_fds=[listener.fileno()], env=os.environ | {"NGINX": f"{listener.fileno()};"}):
            yield address
