"""The base of the HTTP servers that run inside the test process."""

import http.server
import socketserver
import sys


class MockServer(http.server.ThreadingHTTPServer):
    """Lets a handler's exception end its thread, and so fail the test. The standard server only prints it."""

    request_queue_size = 128  # the default of 5 resets connections in a burst

    def server_bind(self) -> None:
        socketserver.TCPServer.server_bind(self)  # without HTTPServer's reverse DNS lookup
        self.server_name, self.server_port = self.socket.getsockname()[:2]

    def handle_error(self, request: object, client_address: object) -> None:
        error = sys.exception()
        if error and not isinstance(error, OSError):  # clients may disconnect or reject the certificate
            raise error
