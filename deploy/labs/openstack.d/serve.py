"""serve keystone|placement|standins ADDRESS PORT: that WSGI application, with a thread for each request."""
import os
import sys
from pathlib import Path
from socketserver import TCPServer, ThreadingMixIn
from wsgiref.simple_server import WSGIRequestHandler, WSGIServer
from wsgiref.types import WSGIApplication


class Server(ThreadingMixIn, WSGIServer):
    daemon_threads = True
    request_queue_size = 128

    def server_bind(self) -> None:
        """As the library's, which would ask a name server what the address is called."""
        TCPServer.server_bind(self)
        self.server_name, self.server_port = self.socket.getsockname()
        self.setup_environ()


def load(name: str) -> WSGIApplication:
    application: WSGIApplication
    if name == "keystone":
        from keystone.server.wsgi import initialize_public_application
        application = initialize_public_application()
    elif name == "placement":
        from placement.wsgi import init_application
        application = init_application()
    else:
        import standins
        application = standins.application
    return application


def main() -> None:
    name, address, port = sys.argv[1:]
    del sys.argv[1:]  # Keystone would read them as its own
    application = load(name)
    with Server((address, int(port)), WSGIRequestHandler) as server:
        server.set_app(application)
        Path(os.environ["READY"]).touch()
        server.serve_forever()


if __name__ == "__main__":
    main()
