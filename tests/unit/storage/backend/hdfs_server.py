#!/usr/bin/env python3
"""An HDFS that speaks WebHDFS on free ports of 127.0.0.1, for tests: hdfs_server.py FILE

Two NameNodes, of which the first stands by, and a DataNode, in one process, answering what those of Hadoop 3.4.1 answer
(tests/support/servers/hdfs.py runs the same tests against them). Names and files are hdfs_tree.py's. What happens to HDFS now
and then happens here once to each user of this name:
  failover       the NameNode that sends to the DataNode stands by before the bytes arrive
  dead-datanode  the NameNode sends to a DataNode where nobody listens
  cut-write      the DataNode's connection breaks in the middle of a file that it is sent
  lost-write     the DataNode has the whole file, and its answer is lost
  cut-read       the DataNode's connection ends in the middle of a file that it sends; it said how long that is
  short-read     the same, and it did not say
  lost-rename    a file is renamed, and the answer is lost
and always to these:
  safe-mode      nothing can be changed
  old            a folder can only be listed whole
  httpfs         a file is not renamed over another, as behind HttpFS

A delegation token is good if it is "good-token".
FILE gets the addresses of the NameNodes, a line each, once all is ready. The server ends when its standard input does,
so that it never outlives whoever started it."""

import json
import os
import socket
import sys
import threading
import urllib.parse
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

from hdfs_tree import Refused, Tree

PREFIX = "/webhdfs/v1"
LISTED = 3  # at once; 1000 in Hadoop, unless dfs.ls.limit says otherwise


class Cluster:
    def __init__(self) -> None:
        self.tree = Tree()
        self.active = 1
        self.lock = threading.Lock()
        self.happened: set[str] = set()
        self.nowhere = socket.socket()  # bound, and never listening
        self.nowhere.bind(("127.0.0.1", 0))
        self.namenodes = [Server(self, NameNode) for _ in range(2)]
        self.datanode = Server(self, DataNode)

    def happens(self, fault: str, user: str) -> bool:
        with self.lock:
            if user != fault or fault in self.happened:
                return False
            self.happened.add(fault)
            return True

    def check_active(self, namenode: int) -> None:
        if namenode != self.active:
            raise Refused("StandbyException", "Operation category READ is not supported in state standby. Visit https://s.apache.org/sbnn-error")


class Server(ThreadingHTTPServer):
    daemon_threads = True

    def __init__(self, cluster: Cluster, node: type[Node]) -> None:
        super().__init__(("127.0.0.1", 0), node)
        self.cluster = cluster
        threading.Thread(target=self.serve_forever, daemon=True).start()


class Node(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: Server

    def log_message(self, format: str, *args: Any) -> None:
        pass

    def do_GET(self) -> None:
        path, _, query = self.path.partition("?")
        self.cluster = self.server.cluster
        self.query = dict(urllib.parse.parse_qsl(query, keep_blank_values=True))
        self.user = self.query.get("user.name", "dr.who")
        self.name = urllib.parse.unquote(path.removeprefix(PREFIX)).rstrip("/") or "/"
        try:
            self.check_login()
            self.serve(f"{self.command} {self.query.get('op', '')}")
        except Refused as refused:
            self.say(refused.status, {"RemoteException": {"exception": refused.exception, "message": refused.message}})

    do_PUT = do_DELETE = do_GET

    def check_login(self) -> None:
        token = self.query.get("delegation", "good-token")
        if token != "good-token":
            raise Refused("InvalidToken", f"token (delegation={token}) can't be found in cache")

    def serve(self, operation: str) -> None:
        raise NotImplementedError

    def say(self, status: int, answer: dict[str, Any] | None = None, headers: dict[str, str] | None = None) -> None:
        body = b"" if answer is None else json.dumps(answer).encode()
        self.send_response(status)
        for name, value in (headers or {}).items():
            self.send_header(name, value)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def break_off(self) -> None:
        self.close_connection = True
        self.connection.shutdown(socket.SHUT_RDWR)


class NameNode(Node):
    def serve(self, operation: str) -> None:
        with self.cluster.tree.lock:
            self.answer(operation)

    def answer(self, operation: str) -> None:
        tree = self.cluster.tree
        index = self.cluster.namenodes.index(self.server)
        if operation == "PUT CREATE":
            return self.redirect(index)  # one that stands by too
        self.cluster.check_active(index)
        if self.command != "GET" and self.user == "safe-mode":
            raise Refused("SafeModeException", "Cannot change anything. Name node is in safe mode.\nIt was turned on manually.")
        match operation:
            case "GET OPEN":
                tree.check_offset(self.name, int(self.query.get("offset", "0")))
                self.redirect(index)
            case "GET GETFILESTATUS":
                self.say(200, {"FileStatus": tree.status(self.name)})
            case "GET LISTSTATUS":
                self.say(200, {"FileStatuses": {"FileStatus": tree.listing(self.name)}})
            case "GET LISTSTATUS_BATCH" if self.user != "old":
                rest = [entry for entry in tree.listing(self.name) if entry["pathSuffix"] > self.query.get("startafter", "") or not entry["pathSuffix"]]
                part = {"FileStatuses": {"FileStatus": rest[:LISTED]}}
                self.say(200, {"DirectoryListing": {"partialListing": part, "remainingEntries": max(0, len(rest) - LISTED)}})
            case "PUT MKDIRS":
                tree.make_folders(self.name)
                self.say(200, {"boolean": True})
            case "PUT RENAME":
                self.rename()
            case "PUT SETTIMES":
                tree.set_modified(self.name, int(self.query["modificationtime"]))
                self.say(200)
            case "DELETE DELETE":
                self.say(200, {"boolean": tree.remove(self.name, self.query.get("recursive") == "true")})
            case _:
                raise Refused("IllegalArgumentException", f'Invalid value for webhdfs parameter "op": {operation} is not a valid operation.')

    def redirect(self, index: int) -> None:
        if self.cluster.happens("failover", self.user):
            self.cluster.active = 1 - index
        is_dead = self.cluster.happens("dead-datanode", self.user)
        port = self.cluster.nowhere.getsockname()[1] if is_dead else self.cluster.datanode.server_port
        query = urllib.parse.urlencode({**self.query, "namenoderpcaddress": index})
        self.say(307, None, {"Location": f"http://127.0.0.1:{port}{self.path.partition('?')[0]}?{query}"})

    def rename(self) -> None:
        target = self.query["destination"]
        if "renameoptions" in self.query and self.user != "httpfs":
            self.cluster.tree.rename_over(self.name, target)
            if self.cluster.happens("lost-rename", self.user):
                return self.break_off()
            return self.say(200)
        self.say(200, {"boolean": self.cluster.tree.rename(self.name, target)})


class DataNode(Node):
    def serve(self, operation: str) -> None:
        self.close_connection = True
        is_create = operation == "PUT CREATE"
        if is_create:
            self.wfile.write(b"HTTP/1.1 100 Continue\r\n\r\n")  # unasked
        self.cluster.check_active(int(self.query["namenoderpcaddress"]))
        if self.user == "safe-mode":
            raise Refused("SafeModeException", "Cannot create file. Name node is in safe mode.\n\tat org.apache.hadoop...")
        return self.take() if is_create else self.give()

    def take(self) -> None:
        tree = self.cluster.tree
        with tree.lock:
            tree.create(self.name, self.query.get("overwrite") == "true")
        if self.cluster.happens("cut-write", self.user):
            return self.break_off()
        length = int(self.headers["Content-Length"])
        content = self.rfile.read(length)
        if len(content) < length:
            return  # as long as nobody closes the file, it has no bytes
        with tree.lock:
            tree.close(self.name, content)
        if self.cluster.happens("lost-write", self.user):
            return self.break_off()
        self.say(201, None, {"Location": f"hdfs://localhost{self.name}", "Connection": "close"})

    def give(self) -> None:
        with self.cluster.tree.lock:
            content = self.cluster.tree.content(self.name)[int(self.query.get("offset", "0")) :]
        is_short = self.cluster.happens("short-read", self.user)
        is_cut = is_short or self.cluster.happens("cut-read", self.user)
        self.send_response(200)
        self.send_header("Connection", "close")
        if not is_short:
            self.send_header("Content-Length", str(len(content)))
        self.end_headers()
        self.wfile.write(content[: len(content) // 2] if is_cut else content)


def main() -> None:
    cluster = Cluster()
    ready = Path(sys.argv[1])
    written = ready.with_suffix(".part")
    written.write_text("".join(f"127.0.0.1:{namenode.server_port}\n" for namenode in cluster.namenodes), encoding="utf-8")
    written.rename(ready)
    sys.stdin.read()
    os._exit(0)  # nobody waits for the threads of open connections


if __name__ == "__main__":
    main()
