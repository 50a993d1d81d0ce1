"""The base of the HTTP servers that run inside the test process."""

import http.server
import sys


class MockServer(http.server.ThreadingHTTPServer):
    """Lets a handler's exception end its thread, and so fail the test. The standard server only prints it."""

    def handle_error(self, request: object, client_address: object) -> None:
        error = sys.exception()
        if error and not isinstance(error, OSError):  # clients may disconnect or reject the certificate
            raise error
